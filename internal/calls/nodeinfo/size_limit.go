package nodeinfo

import (
	"strconv"
	"strings"

	"github.com/quorate/quorate"
)

// sizeLimitField is in the answer to QUORATE CLUSTER if the node has a raised size limit. It has the form of the
// fields of a Descent.
const sizeLimitField = ":size="

// SizeLimitFields returns the fields that tell clients the size limit of a service; none for the default.
func SizeLimitFields(service *quorate.Service) []string {
	if service.SizeLimit() == quorate.ArgsBytesMax {
		return nil
	}
	return []string{sizeLimitField + strconv.Itoa(service.SizeLimit())}
}

// SizeLimitIn returns the size limit in a field, or 0 if it is another field.
func SizeLimitIn(field string) int {
	number, _ := strings.CutPrefix(field, sizeLimitField)
	limit, _ := strconv.Atoi(number) // any other field begins with a colon
	return min(limit, quorate.SizeLimitMax)
}
