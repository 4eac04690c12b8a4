package gotype

import (
	"encoding/binary"
	"errors"
	"math/big"
	"net"
	"net/netip"
	"reflect"
)

// KeyAdapter returns the adapter of a type in the key of a table or index, or nil. The text of a big.Int and of a
// netip.Addr does not sort like their values, so their keys have these bytes instead:
//
//	big.Int     2^31 plus or minus the length of the magnitude, as a big-endian uint32; then the
//	            magnitude, big-endian, with all bits flipped if the number is negative
//	netip.Addr  the length of the address in bits, in one byte; then the address and its zone
func KeyAdapter(t reflect.Type) *Adapter {
	switch a := Of(t).Adapter; {
	case a == nil || a.registered:
		return a
	case t == reflect.TypeFor[big.Int]():
		return newAdapter("ordered big.Int", intKey, intOfKey)
	case t == reflect.TypeFor[netip.Addr]():
		return newAdapter("ordered netip.Addr", addrKey, addrOfKey)
	default:
		return a
	}
}

// MarshaledKey reports whether a key of the type is the output of its marshaler, and so sorts by that text.
func MarshaledKey(t reflect.Type) bool {
	a := Of(t).Adapter
	return a != nil && !a.registered && KeyAdapter(t) == a
}

// CheckKey returns an error if equal keys of a type may have different bytes. The type can be a key.
func CheckKey(t reflect.Type) error {
	switch own := Of(t); {
	case t == reflect.TypeFor[net.IP]() && own.Adapter == nil:
		return errors.New("a net.IP has a 4-byte and a 16-byte form, so one address would be two keys: use netip.Addr")
	case own.Class == Struct || own.Class == Adapted:
		for _, part := range storedParts(t) {
			if err := CheckKey(part); err != nil {
				return err
			}
		}
	}
	return nil
}

var errKey = errors.New("the key is malformed")

// zeroLength is the length field of the big.Int 0.
const zeroLength = 1 << 31

func intKey(n *big.Int) ([]byte, error) {
	magnitude := n.Bytes()
	if n.Sign() < 0 {
		flip(magnitude)
	}
	return append(binary.BigEndian.AppendUint32(nil, zeroLength+uint32(n.Sign()*len(magnitude))), magnitude...), nil
}

func intOfKey(key []byte) (*big.Int, error) {
	if len(key) < 4 {
		return nil, errKey
	}
	n := new(big.Int)
	switch length, magnitude := int64(binary.BigEndian.Uint32(key))-zeroLength, key[4:]; length {
	case int64(len(magnitude)):
		return n.SetBytes(magnitude), nil
	case -int64(len(magnitude)):
		flip(magnitude) // the decoder has copied the key
		return n.Neg(n.SetBytes(magnitude)), nil
	}
	return nil, errKey
}

func flip(b []byte) {
	for i := range b {
		b[i] = ^b[i]
	}
}

func addrKey(a netip.Addr) ([]byte, error) { return a.AppendBinary([]byte{byte(a.BitLen())}) }

func addrOfKey(key []byte) (a netip.Addr, err error) {
	if len(key) == 0 || a.UnmarshalBinary(key[1:]) != nil || a.BitLen() != int(key[0]) {
		return a, errKey
	}
	return a, nil
}
