package node_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/node"
)

func TestConcerns_CertificateChain(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	cert := func(lifetime, left time.Duration) node.Certificate {
		return node.Certificate{Subject: "CN=issuer", NotBefore: now.Add(left - lifetime), NotAfter: now.Add(left)}
	}
	for name, test := range map[string]struct {
		chain []node.Certificate
		want  string
	}{
		"a day, due for renewal":       {[]node.Certificate{cert(day, 5*time.Hour)}, ""},
		"a day, not renewed":           {[]node.Certificate{cert(day, 3*time.Hour)}, "the peer certificate of n1 expires"},
		"72 h, backdated":              {[]node.Certificate{cert(3*day+30*time.Second, 14*time.Hour)}, ""},
		"160 h, due for renewal":       {[]node.Certificate{cert(160*time.Hour, 32*time.Hour)}, ""},
		"160 h, not renewed":           {[]node.Certificate{cert(160*time.Hour, 26*time.Hour)}, "expires"},
		"a backdated CA of 72 h":       {[]node.Certificate{cert(day, day), cert(3*day+time.Minute, day)}, ""},
		"30 days, due for renewal":     {[]node.Certificate{cert(30*day, 6*day)}, ""},
		"90 days, six left":            {[]node.Certificate{cert(90*day, 6*day)}, "expires"},
		"a year, eight days left":      {[]node.Certificate{cert(365*day, 8*day)}, ""},
		"a CA that outlasts its leaf":  {[]node.Certificate{cert(day, day), cert(365*day, 6*day)}, `"CN=issuer", which the peer certificate of n1 needs, expires`},
		"an intermediate that is over": {[]node.Certificate{cert(365*day, 99*day), cert(day, -day), cert(999*day, 99*day)}, "needs, has expired"},
	} {
		member := node.Member{Name: "n1", Voter: true, Reached: true, Role: node.Leader}
		member.Certificates, member.CertificateChains = map[string]time.Time{"peer": test.chain[0].NotAfter}, map[string][]node.Certificate{"peer": test.chain}
		got := node.Status{Time: now, Members: []node.Member{member}}.Concerns()
		if test.want == "" && len(got) > 0 || test.want != "" && (len(got) != 1 || !strings.Contains(got[0].Cause, test.want)) {
			t.Errorf("%s: the list is %v", name, got)
		}
	}
}
