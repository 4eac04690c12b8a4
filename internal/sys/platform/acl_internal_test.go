package platform

import "testing"

func TestRestrictedACL(t *testing.T) {
	const private = "(A;;FA;;;OW)(A;;FA;;;SY)(A;;FA;;;BA)"
	for name, tt := range map[string]struct {
		inherited, want string
		isDir           bool
	}{
		"a directory in ProgramData": {
			"D:AI(A;OICIID;FA;;;SY)(A;OICIID;FA;;;BA)(A;OICIIOID;GA;;;CO)(A;OICIID;0x1200a9;;;BU)(A;CIID;DCLCRPCR;;;BU)",
			"D:P(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)(A;OICIIO;GA;;;CO)(A;OICI;FA;;;OW)", true,
		},
		"a file of a service": {"D:AI(A;ID;FA;;;S-1-5-80-1-2-3-4-5)(A;ID;FA;;;SY)(A;ID;FA;;;BA)(A;ID;FA;;;OW)", "", false},
		"a file on a share": {
			"D:AI(D;ID;FA;;;BG)(A;ID;0x1301bf;;;S-1-5-21-1-2-3-1105)(A;ID;FR;;;S-1-5-21-1-2-3-513)(A;ID;FR;;;DU)(A;ID;FA;;;AU)",
			"D:P(D;;FA;;;BG)(A;;0x1301bf;;;S-1-5-21-1-2-3-1105)" + private, false,
		},
		"everyone and all services": {"D:" + private + "(A;ID;FR;;;WD)(A;ID;FR;;;S-1-5-80-0)", "D:P" + private, false},
		"a condition":               {"D:" + private + `(XA;ID;FR;;;WD;(@User.Title=="PM"))`, "D:P" + private, false},
		"no ACL":                    {"D:NO_ACCESS_CONTROL", "D:P" + private, false},
	} {
		if got := restrictedACL(tt.inherited, tt.isDir); got != tt.want {
			t.Errorf("%s: %s, want %s", name, got, tt.want)
		}
	}
}
