package cli_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/quorate/quorate"
)

func TestWarning_WithJSON_StandardErrorIsOneObject(t *testing.T) {
	for code, reply := range map[quorate.Code]quorate.Reply{"": done, quorate.CodeConflict: refusing(quorate.CodeConflict, false, "no")} {
		got := run(t, "", "delete", "help", "-o", "json", "--addr", mustServe(t, &fake{reply: reply}))
		var told struct {
			Code    quorate.Code
			Warning string
		}
		if err := json.Unmarshal([]byte(got.log), &told); err != nil || told.Code != code || !strings.Contains(told.Warning, "--help") {
			t.Errorf("with the code %q: %+v, %v", code, got, err)
		}
	}
}
