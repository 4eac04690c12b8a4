package acl

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/text/notation"
)

const (
	// UsersMax bounds the users, and rulesBytesMax the rules of one: each node keeps 4 MiB in memory at most.
	UsersMax, rulesBytesMax = 1000, 4 << 10
	// HashesMax bounds the passwords of a user. A login may compute a slow hash for each.
	HashesMax = 4
	// KeyTable is the table to which patterns of keys refer: that of package kv.
	KeyTable = "kv"

	noPass = "nopass"
)

var (
	// validName and validHash are compiled on first use, since counted repetitions take 40 KB.
	validName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9_.@-]{1,64}$`) })
	// validHash matches SHA-256, or PBKDF2 with its salt.
	validHash = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(pbkdf2:[A-Z2-7]{26}:)?[0-9a-f]{64}$`) })
	// validOperation matches a rule for a category or an operation.
	validOperation = regexp.MustCompile(`^[+-](@all|@read|@write|@admin|@rows|[a-z0-9._-]+)$`)
)

// CheckName returns an error if no user can have a name.
func CheckName(name string) error {
	if !validName().MatchString(name) {
		return errors.New("a user name must consist of 1 to 64 letters, digits and the characters _ . @ -")
	}
	return nil
}

// With returns a copy of the user after more rules. Its errors do not quote them: a mistyped rule may be a
// password.
func (u User) With(rules []string) (*User, error) {
	for _, list := range []*[]string{&u.Hashes, &u.Operations, &u.Keys, &u.Channels, &u.Locks} {
		*list = slices.Clone(*list)
	}
	for _, rule := range rules {
		if rule == "" || !utf8.ValidString(rule) || strings.ContainsFunc(rule, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }) {
			return nil, errors.New("a rule must be printable text without spaces")
		}
		if err := u.apply(rule); err != nil {
			return nil, err
		}
	}
	if len(u.Hashes) > HashesMax || len(u.Rules()) > rulesBytesMax {
		return nil, fmt.Errorf("a user can have at most %d passwords and %d bytes of rules", HashesMax, rulesBytesMax)
	}
	var readable, writable []Range
	for _, rule := range u.Keys {
		access, pattern, _ := strings.Cut(rule, "~")
		if access != "%W" {
			readable = append(readable, rangeOf(pattern))
		}
		if access != "%R" {
			writable = append(writable, rangeOf(pattern))
		}
	}
	if u.HasLockRules() {
		readable = append(readable, lockRanges...)
		writable = append(writable, lockRanges...)
	}
	u.Readable, u.Writable = merged(readable), merged(writable)
	u.Unrestricted = slices.Equal(u.Operations, []string{"+@all"}) && slices.Contains(u.Keys, "~*") && slices.Contains(u.Channels, "&*") &&
		!u.HasLockRules()
	return &u, nil
}

func (u *User) apply(rule string) error {
	if pattern, ok := LockPattern(rule); ok {
		u.Locks = append(without(u.Locks, lockRule+pattern), lockRule+pattern)
		return checkPattern(pattern)
	}
	switch rule[0] {
	case '#':
		if !validHash().MatchString(rule[1:]) {
			return errors.New("a password hash must be 64 lower-case hex digits")
		}
		u.NoPass, u.Hashes = false, append(without(u.Hashes, rule[1:]), rule[1:])
	case '!':
		if !slices.Contains(u.Hashes, rule[1:]) {
			return errors.New("the user does not have the password that is to be removed")
		}
		u.Hashes = without(u.Hashes, rule[1:])
	case '~', '%':
		return u.addKeys(rule)
	case '&':
		u.Channels = append(without(u.Channels, rule), rule)
		return checkPattern(rule[1:])
	case '+', '-':
		return u.addOperation(strings.ToLower(rule))
	default:
		return u.applyWord(strings.ToLower(rule))
	}
	return nil
}

var errUnknownRule = errors.New("unknown rule: use on, off, >password, ~prefix*, &channel, lock=prefix*, +operation, +@category, rate=100/s or bytes=1GiB")

func (u *User) applyWord(word string) error {
	switch word {
	case "on", "off":
		u.On = word == "on"
	case noPass, "resetpass":
		u.NoPass, u.Hashes = word == noPass, nil
	case "allkeys":
		u.Keys = []string{"~*"}
	case "resetkeys":
		u.Keys = nil
	case "allchannels":
		u.Channels = []string{"&*"}
	case "resetchannels":
		u.Channels = nil
	case "resetlocks":
		u.Locks = nil
	case "allcommands":
		return u.addOperation("+@all")
	case "nocommands":
		return u.addOperation("-@all")
	case "reset":
		*u = User{Name: u.Name}
	case "sanitize-payload", "skip-sanitize-payload", "clearselectors": // in lists and clients of Redis; they mean nothing here
	default:
		return u.setLimit(word)
	}
	return nil
}

// storedRows stands for the category Rows in the state. A release before that category would take a user with its rule for disabled,
// but takes this for an operation that nobody calls.
const storedRows = "-.rows."

// StoredRules returns Rules as the state has them.
func (u *User) StoredRules() string {
	rules := strings.Split(u.Rules(), " ")
	for i, rule := range rules {
		if rule == "+"+string(Rows) || rule == "-"+string(Rows) {
			rules[i] = rule[:1] + storedRows
		}
	}
	return strings.Join(rules, " ")
}

func (u *User) addOperation(rule string) error {
	if rule[1:] == storedRows {
		rule = rule[:1] + string(Rows)
	}
	switch {
	case !validOperation.MatchString(rule):
		return errUnknownRule
	case rule == "-@all":
		u.Operations = nil
	case rule == "+@all":
		u.Operations = []string{rule}
	default:
		u.Operations = append(without(without(u.Operations, "+"+rule[1:]), "-"+rule[1:]), rule)
	}
	return nil
}

func (u *User) addKeys(rule string) error {
	access, pattern, _ := strings.Cut(rule, "~")
	switch access = strings.ToUpper(access); access {
	case "%R", "%W":
	case "", "%RW", "%WR":
		access = ""
	default:
		return errUnknownRule
	}
	rule = access + "~" + pattern
	u.Keys = append(without(u.Keys, rule), rule)
	return checkPattern(pattern)
}

func checkPattern(pattern string) error {
	if pattern == "" || strings.ContainsAny(strings.TrimSuffix(pattern, "*"), `*?[\`) {
		return errors.New("a pattern must be a name, or a prefix followed by *, such as user:*")
	}
	return nil
}

// TableOf returns the table in a pattern such as table(jobs).
func TableOf(pattern string) (table string, ok bool) {
	table, opened := strings.CutPrefix(pattern, "table(")
	table, closed := strings.CutSuffix(table, ")")
	return table, opened && closed && table != ""
}

// rangeOf returns the keys of the state that match a pattern. Each begins with its table and a zero byte.
func rangeOf(pattern string) Range {
	if pattern == "*" {
		return Range{"\x01", strings.Repeat("\xff", 65)} // longer than the name of a table
	}
	if table, ok := TableOf(pattern); ok {
		return Range{table + "\x00", table + "\x01"}
	}
	key, isPrefix := strings.CutSuffix(KeyTable+"\x00"+pattern, "*")
	if isPrefix {
		return Range{key, prefixEnd(key)}
	}
	return Range{key, key + "\x00"}
}

// byteUnits are the units in which the rule bytes is stored, and which every release reads. Each is 1024 of the one before.
var byteUnits = []string{"", "KiB", "MiB", "GiB", "TiB"}

func (u *User) setLimit(rule string) error {
	name, value, _ := strings.Cut(rule, "=")
	switch name {
	case "rate":
		n, err := notation.Int(strings.TrimSuffix(value, "/s"))
		if err != nil || n < 0 {
			return errUnknownRule
		}
		u.Rate = n
	case "bytes":
		n, err := notation.Size(value)
		if err != nil {
			return fmt.Errorf("the rule bytes %w", err)
		}
		u.Bytes = n
	default:
		return errUnknownRule
	}
	return nil
}

func without(list []string, element string) []string {
	return slices.DeleteFunc(list, func(other string) bool { return other == element })
}

// Flags returns the rules on or off, and nopass.
func (u *User) Flags() []string {
	flags := []string{"off"}
	if u.On {
		flags[0] = "on"
	}
	if u.NoPass {
		flags = append(flags, noPass)
	}
	return flags
}

// OperationRules returns the rules for operations, beginning with +@all or -@all.
func (u *User) OperationRules() string {
	if len(u.Operations) > 0 && u.Operations[0] == "+@all" {
		return strings.Join(u.Operations, " ")
	}
	return strings.Join(append([]string{"-@all"}, u.Operations...), " ")
}

// Rules returns the rules that make this user from a new one, in the order of ACL LIST.
func (u *User) Rules() string {
	rules := u.Flags()
	for _, hash := range u.Hashes {
		rules = append(rules, "#"+hash)
	}
	rules = slices.Concat(rules, u.Keys, u.Locks)
	if !slices.Contains(u.Channels, "&*") {
		rules = append(rules, "resetchannels")
	}
	rules = append(append(rules, u.Channels...), u.OperationRules())
	if u.Rate > 0 {
		rules = append(rules, fmt.Sprintf("rate=%d/s", u.Rate))
	}
	if n, unit := u.Bytes, 0; n > 0 {
		for ; n%1024 == 0 && unit < len(byteUnits)-1; unit++ {
			n /= 1024
		}
		rules = append(rules, fmt.Sprintf("bytes=%d%s", n, byteUnits[unit]))
	}
	return strings.Join(rules, " ")
}
