package args

import (
	"encoding/json"
	"net"
	"reflect"
)

// A net.HardwareAddr has no marshaling methods, so it is stored and shown as bytes. Callers write it as aa:bb:cc:dd:ee:ff.
// That is not ambiguous: an address has 6, 8 or 20 bytes, and no text of these lengths is an address.

var hardwareAddrType = reflect.TypeFor[net.HardwareAddr]()

// hardwareAddrCodec returns bytesCodec with the text that net.ParseMAC accepts.
func hardwareAddrCodec() typeCodec {
	c := bytesCodec
	c.fromText = func(text []byte) ([]byte, error) { return parseHardwareAddr(text), nil }
	c.fromJSON = func(raw json.RawMessage) ([]byte, error) {
		arg, err := bytesCodec.fromJSON(raw)
		if err != nil || raw[0] != '"' { // base64 names the bytes themselves
			return arg, err
		}
		return parseHardwareAddr(arg), nil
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
