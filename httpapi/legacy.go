package httpapi

import "strconv"

// Legacy(v0.1.0): this file has the JSON fields of that release that later ones do not document.

// appendLegacyIndex appends the field index of a reply.
//
// Deprecated: clients read revision, which has the same value.
func appendLegacyIndex(dst []byte, revision uint64) []byte {
	return strconv.AppendUint(append(dst, `,"index":`...), revision, 10)
}

// appendLegacyLeader appends the field leader of an error, unless it is empty.
//
// Deprecated: clients read leader_peer of GET /v1/status.
func appendLegacyLeader(dst []byte, leader string) []byte {
	if leader == "" {
		return dst
	}
	return appendString(append(dst, `,"leader":`...), leader)
}
