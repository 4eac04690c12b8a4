package cli

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate/cli/internal/process"
)

// Each flag of a built-in command must be in flagsWithVariable or in flagsWithoutVariable. Give a flag a variable only if
// the same value is right for every command on a machine: never an id, a confirmation, a moment or an argument.

// flagsWithVariable has the flags that a variable sets, by their kind.
var flagsWithVariable = map[string]string{
	"node": `advertise allow-anonymous alone backup-every backup-keep backup-replaces backup-sse backup-sse-kms-key-id backup-to
		call-timeout config data-dir debug-addr election-timeout http http-host insecure join leader-priority log-file log-format
		log-level log-retention name never-vote no-repair peer peer-ca peer-cert peer-key replace-after resp resp-max-clients
		resp-password-file restore size-limit snapshot-entries tls-also-plain tls-cert tls-key trailing-entries trusted-origin verify-interval verify-rate`,
	"connection": "addr http-addr password-file secret-file tls-ca username",
	"timeout":    "timeout",
	"output":     "output",
}

// flagsWithoutVariable has the flags whose variables are ignored, by command.
var flagsWithoutVariable = map[string]string{
	"any operation": "db quorate-db escaped quorate-escaped wait quorate-wait stale stdin quorate-stdin string json",
	"backup log":    "history leases since",
	"backup rows":   "accept-suspect history table temp-dir until",
	"backup open": `advertise allow-anonymous debug-addr history http-host insecure name peer resp-max-clients resp-password-file
		temp-dir tls-also-plain tls-cert tls-key trusted-origin until`,
	"bench":             "call clean clients duration key-space mix pipeline proto rate seed slo stale svg value-size warmup",
	"config check":      "restore-accept-suspect restore-history restore-until",
	"demo":              "no-browser",
	"export":            "stale",
	"health":            "local",
	"import":            "db quorate-db key-prefix lease-ttl",
	"init":              "voters",
	"lock":              "hold-at-least limit try ttl value wait",
	"members":           "wait",
	"migrate":           "rename-counters",
	"recover":           "lost yes",
	"restore":           "accept-suspect history until",
	"rows delete":       "if if-line",
	"rows list":         "backward from index key limit to totals",
	"rows patch":        "expires if if-line version",
	"rows put":          "expires if if-absent if-line overwrite version",
	"rows restore":      "dry-run key overwrite table undo",
	"rows apply":        "dry-run no-undo partial undo",
	"rows sql":          "accept-suspect backup history temp-dir until",
	"serve":             "restore-accept-suspect restore-history restore-until",
	"service install":   "account service-name",
	"service run":       "service-name working-dir",
	"service uninstall": "service-name",
	"top":               "count",
	"upgrade check":     "history temp-dir until",
	"users set":         "add-password-file generate-password remove-password-file",
	"verify":            "choose",
	"watch":             "after db quorate-db follow prefix",
}

// What a command does with the variable that is named after one of its flags.
const (
	variableSets    = "sets the flag"
	variableIgnored = "is ignored"
)

// expectedEffect returns what the variable of a flag should do, or "" if the flag is in no list.
func expectedEffect(cmd *cobra.Command, f *pflag.Flag) string {
	listed := slices.Contains(strings.Fields(strings.Join(slices.Collect(maps.Values(flagsWithVariable)), " ")), f.Name)
	command := strings.TrimPrefix(cmd.CommandPath(), "quorate ")
	if cmd.GroupID == process.GroupOperations {
		command = "any operation"
	}
	switch {
	case f.Name == "id", isField(f), slices.Contains(strings.Fields(flagsWithoutVariable[command]), f.Name):
		return variableIgnored
	case listed:
		return variableSets
	}
	return ""
}

// effectOf sets the variable of a flag, and runs a command up to where its flags have their values.
func effectOf(t *testing.T, cmd *cobra.Command, f *pflag.Flag, variable string) string {
	valuesOfFlags := func() map[string]string {
		all := make(map[string]string)
		cmd.Flags().VisitAll(func(f *pflag.Flag) { all[f.Name] = f.Value.String() })
		return all
	}
	value := "1"
	if _, isInput := f.Value.(*inputFlag); !isField(f) && !isInput {
		value = samplesOf(t, f).one
	}
	before := valuesOfFlags()
	t.Setenv(variable, value)
	err := cmd.ValidateArgs(nil)
	t.Setenv(variable, "")
	after := valuesOfFlags()
	if err != nil && strings.Contains(err.Error(), variable) {
		return "is refused"
	}
	if maps.Equal(before, after) && !f.Changed {
		return variableIgnored
	}
	if before[f.Name] = after[f.Name]; !maps.Equal(before, after) {
		return "sets another flag"
	}
	return variableSets
}

func TestVariables_OnlyTheListedKindsHaveAnEffect(t *testing.T) {
	t.Setenv("QUORATE_TIMEOUT", "") // TestMain sets it
	counts := make(map[string]int)
	for commands := []*cobra.Command{wholeProgram(programService).rootCommand()}; len(commands) > 0; commands = commands[1:] {
		cmd := commands[0]
		commands = append(commands, cmd.Commands()...)
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			variable := "QUORATE_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
			want := expectedEffect(cmd, f)
			if want == "" {
				t.Errorf("%s --%s is not classified: add it to flagsWithVariable or flagsWithoutVariable", cmd.CommandPath(), f.Name)
				return
			}
			counts[want]++
			if got := effectOf(t, cmd, f, variable); got != want {
				t.Errorf("%s: %s %s, want that it %s", cmd.CommandPath(), variable, got, want)
			}
			if inHelp := strings.Contains(f.Usage, "[$"+variable+"]"); inHelp != (want == variableSets) {
				t.Errorf("%s: %s %s, but the help is %q", cmd.CommandPath(), variable, want, f.Usage)
			}
		})
	}
	if len(counts) != 2 {
		t.Errorf("the flags that were found are %v", counts)
	}
}

func TestMisspelledVariables(t *testing.T) {
	for pair, want := range map[string]string{
		"QUORATE_BACKUP_DIR=/b":                      "QUORATE_BACKUP_DIR (did you mean QUORATE_BACKUP_TO?)",
		"QUORATE_DATADIR=/d":                         "QUORATE_DATADIR (did you mean QUORATE_DATA_DIR?)",
		"QUORATE_JION=a:7302":                        "QUORATE_JION (did you mean QUORATE_JOIN?)",
		"QUORATE_LOG_LEVL=info":                      "QUORATE_LOG_LEVL (did you mean QUORATE_LOG_LEVEL?)",
		"QUORATE_PORT=7300":                          "",
		"QUORATE_SIGNING_KEY=s":                      "",
		"QUORATE_STAFF_TOKEN=s":                      "",
		"QUORATE_DB_NAME=shop":                       "",
		"QUORATE_DEBUG=1":                            "",
		"QUORATE_ENV=production":                     "",
		"QUORATE_YES=true":                           "",
		"QUORATE_BACKUP_DIR=":                        "",
		"QUORATE_BACKUP_TO=/b":                       "",
		"QUORATE_ADDR=a:7301":                        "",
		"QUORATE_ID=n1":                              "",
		"QUORATE_LOCK_TOKEN=7":                       "",
		"QUORATES_BACKUP_DIR=/b":                     "",
		"QUORATE_SERVICE_HOST=10.0.0.1":              "",
		"QUORATE_SERVICE_PORT=7300":                  "",
		"QUORATE_SERVICE_PORT_RESP=7301":             "",
		"QUORATE_PORT=tcp://10.0.0.1:7300":           "",
		"QUORATE_PORT_7300_TCP=tcp://10.0.0.1:7300":  "",
		"QUORATE_PORT_7300_TCP_ADDR=10.0.0.1":        "",
		"QUORATE_PORT_53_UDP_PORT=53":                "",
		"QUORATE_OBSERVERS_SERVICE_HOST=10.0.0.2":    "",
		"QUORATE_OBSERVERS_PORT=tcp://10.0.0.2:7300": "",
		"QUORATE_OBSERVERS_PORT_7301_TCP_PROTO=tcp":  "",
	} {
		t.Run(pair, func(t *testing.T) {
			name, value, _ := strings.Cut(pair, "=")
			for _, other := range os.Environ() {
				if other, _, _ := strings.Cut(other, "="); strings.HasPrefix(other, "QUORATE_") {
					t.Setenv(other, "")
				}
			}
			t.Setenv(name, value)
			p := wholeProgram(programService)
			p.rootCommand()
			if got := strings.Join(p.MisspelledVariables(), ", "); !strings.HasPrefix(got, want) || want == "" && got != "" {
				t.Errorf("%q, want %q", got, want)
			}
		})
	}
}

// isField reports whether a flag sets a field of an operation.
func isField(f *pflag.Flag) bool {
	_, ok := f.Value.(*argumentFlag)
	return ok
}
