package metrics

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/node"
)

// attention adds the number of items of each kind. Each kind has a series without a member, even if its value is 0.
func (s scrape) attention(list []node.Concern, self string) {
	type series struct{ kind, member string }
	kinds := node.ConcernKinds()
	counts := make(map[series]float64)
	for kind := range kinds {
		counts[series{kind: kind}] = 0
	}
	for _, c := range list {
		counts[series{c.Kind, strings.ToValidUTF8(c.Member, "?")}]++
	}
	for of, count := range counts {
		s.gauge("attention", "Items in the list of what needs attention, which quorate status explains.", count,
			"kind", of.kind, "severity", string(kinds[of.kind]), "member", of.member, "self", strconv.FormatBool(of.member == self))
	}
}

// addCertificates adds Config.Certificates to a status, since the node may not know them. It returns all certificates of the node.
func (c collector) addCertificates(status *node.Status) map[string]time.Time {
	all := make(map[string]time.Time)
	for use, expiry := range c.Certificates {
		all[use] = expiry()
	}
	if at := slices.IndexFunc(status.Members, func(m node.Member) bool { return m.ID == status.ID }); at >= 0 {
		maps.Copy(all, status.Members[at].Certificates)
		status.Members[at].Certificates = all
	}
	return all
}
