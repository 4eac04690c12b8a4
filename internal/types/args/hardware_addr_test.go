package args_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"reflect"
	"testing"

	"github.com/quorate/quorate/internal/types/args"
)

type port struct{ MAC net.HardwareAddr }

type plug struct {
	MAC      net.HardwareAddr
	Optional *net.HardwareAddr
	Port     port
	Default  net.HardwareAddr `default:"00:00:5e:00:53:01"`
	Plain    []byte
	List     []net.HardwareAddr
}

func TestHardwareAddr_TakesItsText(t *testing.T) {
	c, err := args.CodecOf(reflect.TypeFor[plug]())
	if err != nil {
		t.Fatal(err)
	}
	const usual = "aa:bb:cc:dd:ee:ff"
	for text, bytes := range map[string]string{
		usual: "\xaa\xbb\xcc\xdd\xee\xff", "AA-BB-CC-DD-EE-FF": "\xaa\xbb\xcc\xdd\xee\xff", "0200.5e10.0000.0001": "\x02\x00\x5e\x10\x00\x00\x00\x01",
		"abcdef": "abcdef", "aa:bb:cc": "aa:bb:cc", usual + " ": usual + " ",
	} {
		addr := net.HardwareAddr(bytes)
		want, err := c.FromStruct(reflect.ValueOf(&plug{addr, &addr, port{addr}, addr, []byte(text), []net.HardwareAddr{addr}}).Elem())
		if err != nil {
			t.Fatal(err)
		}
		nested := fmt.Sprintf(`{"mac":%q}`, text)
		got, err := c.FromJSON("PLUG", fmt.Appendf(nil, `{"mac":%[1]q,"optional":%[1]q,"port":%[2]s,"default":%[1]q,"plain":%[1]q,"list":[%[1]q]}`, text, nested))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q in JSON is %q, %v; want %q", text, got, err, want)
		}
		word := []byte(text)
		if got, err = c.FromText("PLUG", [][]byte{word, word, []byte(nested), word, word, word}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q as text is %q, %v; want %q", text, got, err, want)
		}
	}

	var got plug
	body := fmt.Sprintf(`{"mac":{"base64":%q},"port":{"mac":""},"plain":""}`, base64.StdEncoding.EncodeToString([]byte(usual)))
	if err := c.ReadJSON(reflect.ValueOf(&got).Elem(), []byte(body)); err != nil || string(got.MAC) != usual || got.Default.String() != "00:00:5e:00:53:01" {
		t.Errorf("base64 and the default give %+v, %v", got, err)
	}
	var row plug
	err = c.ReadStored(reflect.ValueOf(&row).Elem(), map[string]json.RawMessage{"mac": []byte(`"` + usual + `"`)}, args.FromExport, nil)
	if err != nil || string(row.MAC) != usual {
		t.Errorf("an exported row is restored as %+v, %v", row, err)
	}
}
