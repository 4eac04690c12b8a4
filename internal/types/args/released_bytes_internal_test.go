package args

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/quorate/quorate/values"
)

// scalars has each kind of field that is an argument of its own.
type scalars struct {
	At      time.Time
	MaybeAt *time.Time
	Wait    time.Duration `default:"0s"`
	Any     values.Value  `default:"7"`
	Blob    []byte
	Card    net.HardwareAddr `json:",omitempty"`
	Host    netip.Addr       `json:",omitzero"`
	Extra   json.RawMessage  `json:",omitempty"`
	Count   int              `default:"0"`
	Share   *float32         `default:"0.5"`
	On      bool             `json:",omitempty"`
	Names   map[string]string
	First   *parcel
}

// The bytes of arguments identify a retry, also across an upgrade. Release v0.7.0 has made these digests of the same bodies, so they
// never change. They cover which bodies are accepted, their bytes, and the field that a refusal names.
func TestFromJSON_RandomBodies_HaveTheBytesOfARelease(t *testing.T) {
	for typ, want := range map[reflect.Type]string{
		reflect.TypeFor[shipment](): "664 55821a83faae3906",
		reflect.TypeFor[parcel]():   "1662 8ade2c611a6501d0",
		reflect.TypeFor[stay]():     "1132 2d8c9f4b3444105f",
		reflect.TypeFor[scalars]():  "1634 44487c41da79408d",
	} {
		c, _ := CodecOf(typ)
		partial, err := NewPartial(c, typ, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		byRoute := func(operation string, body []byte) ([][]byte, error) {
			draft, err := partial.Read(operation, body)
			if err == nil {
				err = draft.Complete(nil)
			}
			if err != nil {
				return nil, err
			}
			return draft.Args()
		}
		r, digest, accepted := rand.New(rand.NewPCG(1, 2)), sha256.New(), 0
		for range 1500 {
			body := []byte(jsonWriter{r, []int{10, 100, 100_000}[r.IntN(3)]}.value(typ))
			for _, read := range []func(string, []byte) ([][]byte, error){c.FromJSON, byRoute} {
				list, err := read("OP", body)
				if e, refused := errors.AsType[*Error](err); refused {
					fmt.Fprintf(digest, "refused %x\n", e.Field)
					continue
				}
				accepted++
				for _, arg := range list {
					fmt.Fprintf(digest, "%t %x\n", arg == nil, arg)
				}
			}
		}
		if got := fmt.Sprintf("%d %.8x", accepted, digest.Sum(nil)); got != want {
			t.Errorf("the bodies of a %s give %q, want %q", typ, got, want)
		}
	}
}
