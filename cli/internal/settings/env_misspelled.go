package settings

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// MisspelledVariables describes the environment variables that no command reads, but whose names nearly are those of settings.
// Such a variable is no error, because the program may read it by itself. A description never has the value, which may be a secret.
func (e *Environment) MisspelledVariables() (described []string) {
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		upper := strings.ToUpper(name)
		isRead := e.variables[upper] && os.Getenv(upper) != "" // only Windows ignores the case of a name
		if !strings.HasPrefix(upper, e.Variable("")) || value == "" || isRead || isServiceLink(upper, value) {
			continue
		}
		if similar := e.nearestVariable(upper); similar != "" {
			described = append(described, name+" (did you mean "+similar+"?)")
		}
	}
	slices.Sort(described)
	return described
}

// nearestVariable returns the variable of a setting from which a name differs in at most a third of its letters, or "".
func (e *Environment) nearestVariable(name string) (nearest string) {
	letters := func(variable string) string {
		return strings.ReplaceAll(strings.TrimPrefix(variable, e.Variable("")), "_", "")
	}
	typed := letters(name)
	least := min(len(typed)/3, 3) + 1
	for _, variable := range slices.Sorted(maps.Keys(e.variables)) {
		setting := letters(variable)
		distance := editDistance(typed, setting)
		isCloser := distance < least || distance == least && len(variable) < len(nearest) // BACKUP_DIR is BACKUP_TO, not BACKUP_SSE
		keepsMost := 2*distance < len(setting)                                            // DB_NAME is not NAME
		if isCloser && keepsMost {
			nearest, least = variable, distance
		}
	}
	return nearest
}

// serviceLink matches the variables that Kubernetes adds for each Service in the namespace of a pod, such as a Service with the
// name of the program, or its Service quorate-peers. A variable that ends with _PORT is one of them only if it has a URL.
const serviceLink = `^\w+_(SERVICE_(HOST|PORT|PORT_\w+)=|PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=|PORT=(tcp|udp|sctp)://)`

// isServiceLink reports whether Kubernetes has added a variable.
func isServiceLink(name, value string) bool {
	return regexp.MustCompile(serviceLink).MatchString(name + "=" + value) // few commands get here
}
