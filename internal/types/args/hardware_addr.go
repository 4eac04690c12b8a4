package args

import (
	"net"
	"reflect"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// A net.HardwareAddr has no marshaling methods, so it is stored and shown as bytes. Callers write it as aa:bb:cc:dd:ee:ff.
// That is not ambiguous: an address has 6, 8 or 20 bytes, and no text of these lengths is an address.

var hardwareAddrType = reflect.TypeFor[net.HardwareAddr]()

// hardwareAddrCodec returns bytesCodec with the text that net.ParseMAC accepts.
func hardwareAddrCodec() typeCodec {
	c := bytesCodec
	c.fromText = func(text []byte) ([]byte, error) { return parseHardwareAddr(text), nil }
	c.setJSON = func(to reflect.Value, value jsonwire.Value, arena *stringArena) error {
		err := setBytes(to, value, arena)
		if value.Raw[0] == '"' { // base64 names the bytes themselves
			to.SetBytes(parseHardwareAddr(to.Bytes()))
		}
		return err
	}
	return c
}

// parseHardwareAddr returns the address that a text stands for, or else the text.
func parseHardwareAddr(text []byte) []byte {
	if addr, err := net.ParseMAC(string(text)); err == nil {
		return addr
	}
	return text
}
