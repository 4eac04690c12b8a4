package httpapi

import (
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/nodeinfo"
)

// refuseOtherCluster refuses a request that names another cluster, and reports whether it did. It needs no login, so that
// a client can check before it sends a password, and it tells no id that the client does not know.
func (s *Server) refuseOtherCluster(w http.ResponseWriter, r *http.Request) bool {
	meant := r.Header[nodeinfo.ClusterHeader]
	if len(meant) == 0 || !s.member.Clustered {
		return false
	}
	if meant[0] == s.member.Cluster() {
		w.Header().Set(nodeinfo.ClusterHeader, meant[0])
		return false
	}
	sendFailureTo(w, r, failure{
		status: http.StatusMisdirectedRequest,
		err:    *quorate.Errorf(quorate.CodeFailed, "this node is not in cluster %.64q: check the address", meant[0]),
	})
	return true
}

// markNoCluster tells a client whose login has failed that the node is in no cluster, and so has no users yet.
func (s *Server) markNoCluster(w http.ResponseWriter) {
	if s.member.Clustered && s.member.Cluster() == "" {
		w.Header().Set(nodeinfo.ClusterHeader, "none")
	}
}
