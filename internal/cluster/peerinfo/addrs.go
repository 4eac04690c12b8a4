package peerinfo

import (
	"encoding/json"
	"errors"
	"fmt"
)

const (
	// AddrsMax bounds node.Config.Addrs. Each address adds 10 bytes of indentation to members.json:
	// 100 x (1,024 + 16 x 10 + 490 for the rest) = 164 KiB.
	AddrsMax = 16
	// AddrsBytesMax bounds them as JSON. The bytes count toward peers.ProfileBytesMax.
	AddrsBytesMax = 512
)

// Addrs is node.Config.Addrs as a JSON object with sorted names, or "" if there are none. It is text so that
// profiles can be compared and copied.
type Addrs string

// EncodeAddrs returns an error if the addresses are over a limit.
func EncodeAddrs(byName map[string]string) (Addrs, error) {
	if len(byName) == 0 {
		return "", nil
	}
	if len(byName) > AddrsMax {
		return "", fmt.Errorf("%d addresses in Addrs are over the limit of %d", len(byName), AddrsMax)
	}
	if _, unnamed := byName[""]; unnamed {
		return "", errors.New("an address in Addrs has no name")
	}
	text, err := json.Marshal(byName)
	if err != nil {
		return "", err
	}
	if len(text) > AddrsBytesMax {
		return "", fmt.Errorf("the addresses in Addrs have %d bytes as JSON, over the limit of %d", len(text), AddrsBytesMax)
	}
	return Addrs(text), nil
}

// Decode returns the addresses in a new map; nil if there are none.
func (a Addrs) Decode() (byName map[string]string) {
	if a != "" {
		_ = json.Unmarshal([]byte(a), &byName) // EncodeAddrs has made the text
	}
	return byName
}

// MarshalJSON implements json.Marshaler.
func (a Addrs) MarshalJSON() ([]byte, error) { return json.Marshal(a.Decode()) }

// UnmarshalJSON implements json.Unmarshaler. It refuses what EncodeAddrs refuses.
func (a *Addrs) UnmarshalJSON(data []byte) (err error) {
	var byName map[string]string
	if err := json.Unmarshal(data, &byName); err != nil {
		return err
	}
	*a, err = EncodeAddrs(byName)
	return err
}
