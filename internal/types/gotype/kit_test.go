package gotype_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/values"
)

// Types that release v0.2.0 accepted.
type (
	// cents is written as 12.34.
	cents int64
	// color has names, but its zero value has none.
	color uint8
	// id is like a UUID.
	id [4]byte
	// password hides itself.
	password string
	// email refuses most strings.
	email string
	// day is a time with its own JSON.
	day time.Time
	// tags is a list that is shown as one string.
	tags []string
	// price has the same member in its JSON and in its plain form, in different units.
	price struct{ Amount int64 }
	// person has other names in its JSON, and its unmarshaler skips unknown ones.
	person struct{ FirstName string }
	// Login hides one of its fields.
	Login struct{ User, Token string }
	// percent has no unmarshaler for the number that it writes.
	percent int
	// event has the methods of the time that it embeds.
	event struct {
		time.Time
		Name string
	}
	// account has fields that JSON omits.
	account struct {
		Name  string
		Hash  string `json:"-" quorate:"store"`
		Cache string `json:"-" quorate:"-"`
		Age   int
	}
)

func (c cents) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, "%d.%02d", c/100, c%100), nil }

func (c *cents) UnmarshalJSON(raw []byte) error {
	f, err := strconv.ParseFloat(string(raw), 64)
	if f < 0 {
		return errors.New("it is negative")
	}
	*c = cents(math.Round(f * 100))
	return err
}

var colors = []string{"red", "green"}

func (c color) MarshalText() ([]byte, error) { return []byte(colors[c-1]), nil }

func (c *color) UnmarshalText(text []byte) error {
	if *c = color(slices.Index(colors, string(text)) + 1); *c == 0 {
		return errors.New("no such color")
	}
	return nil
}

func (i id) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, i[:]), nil }

func (i *id) UnmarshalText(text []byte) error {
	_, err := hex.Decode(i[:], text) // panics if the text is too long
	return err
}

func (password) MarshalJSON() ([]byte, error) { return []byte(`"***"`), nil }

func (e email) MarshalText() ([]byte, error) { return []byte(e), nil }

func (e *email) UnmarshalText(text []byte) error {
	if *e = email(text); !strings.Contains(string(text), "@") {
		return errors.New("it has no @")
	}
	return nil
}

func (d day) MarshalText() ([]byte, error) { return time.Time(d).AppendFormat(nil, time.DateOnly), nil }

func (d *day) UnmarshalText(text []byte) error {
	t, err := time.Parse(time.DateOnly, string(text))
	*d = day(t)
	return err
}

func (t tags) MarshalText() ([]byte, error) { return []byte(strings.Join(t, ",")), nil }

func (t *tags) UnmarshalText(text []byte) error {
	*t = strings.Split(string(text), ",")
	return nil
}

func (p price) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]cents{"amount": cents(p.Amount)})
}

func (p *price) UnmarshalJSON(raw []byte) error {
	var own struct{ Amount cents }
	err := json.Unmarshal(raw, &own)
	p.Amount = int64(own.Amount)
	return err
}

func (p person) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"firstName": p.FirstName})
}

func (p *person) UnmarshalJSON(raw []byte) error {
	return json.Unmarshal(raw, (*struct{ FirstName string })(p))
}

func (l Login) MarshalJSON() ([]byte, error) { return json.Marshal(map[string]string{"user": l.User}) }

func (p percent) MarshalJSON() ([]byte, error) { return json.Marshal(p.fraction()) }

func (p percent) fraction() float64 { return float64(p) / 100 }

// More types that release v0.2.0 accepted.
type (
	// payment has a member that only its unmarshaler knows.
	payment struct {
		Amount int64
		Card   string
	}
	// signup hashes its password, and has another name for UserName in its JSON.
	signup struct{ UserName, Password string }
	// Session hides its token, and has both methods.
	Session struct{ User, Token string }
	// Base has only an unmarshaler, and extended only a marshaler.
	Base     struct{ Name string }
	extended struct {
		Base
		Extra int
	}
	// digest has no unmarshaler.
	digest []byte
	// redacted hides itself unless it is empty.
	redacted string
	// backward has text that sorts unlike its bytes.
	backward [1]byte
	// refund has a marshaler that fails for negative amounts.
	refund int
	// vault has a marshaler that always fails.
	vault struct{ Secret string }
)

func (p payment) MarshalJSON() ([]byte, error) { return price{p.Amount}.MarshalJSON() }

func (p *payment) UnmarshalJSON(raw []byte) error {
	var own struct {
		Amount cents
		Card   string
	}
	err := json.Unmarshal(raw, &own)
	*p = payment{int64(own.Amount), own.Card}
	return err
}

func (s signup) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"userName": s.UserName})
}

func (s *signup) UnmarshalJSON(raw []byte) error {
	err := json.Unmarshal(raw, (*struct{ UserName, Password string })(s))
	s.Password = hex.EncodeToString([]byte(s.Password))
	return err
}

func (s Session) MarshalJSON() ([]byte, error) { return Login(s).MarshalJSON() }

func (s *Session) UnmarshalJSON(raw []byte) error { return json.Unmarshal(raw, (*Login)(s)) }

func (b *Base) UnmarshalJSON(raw []byte) error {
	return json.Unmarshal(raw, (*struct{ Name string })(b))
}

func (e extended) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"name": e.Name, "extra": e.Extra})
}

func (d digest) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, d), nil }

func (r redacted) MarshalText() ([]byte, error) {
	return bytes.Repeat([]byte("redacted"), min(len(r), 1)), nil
}

func (b backward) MarshalText() ([]byte, error) { return []byte{'z' - b[0]}, nil }

func (b *backward) UnmarshalText(text []byte) error {
	b[0] = 'z' - text[0]
	return nil
}

func (r refund) MarshalJSON() ([]byte, error) {
	if r < 0 {
		return nil, errors.New("it is negative")
	}
	return cents(r).MarshalJSON()
}

func (r *refund) UnmarshalJSON(raw []byte) error { return json.Unmarshal(raw, (*int)(r)) }

func (vault) MarshalJSON() ([]byte, error) { return nil, errors.New("it is secret") }

// Types that need an adapter.
type (
	// anything holds any JSON value.
	anything struct{ value any }
	// tree contains itself.
	tree struct{ Children []tree }
	// sealed would store its mask.
	sealed struct{ secret string }
	// point has a registered adapter.
	point struct{ x, y int16 }
	// message is used through pointers, and has a registered adapter and registered JSON.
	message struct{ text string }
)

func (a anything) MarshalJSON() ([]byte, error) { return json.Marshal(a.value) }

func (a *anything) UnmarshalJSON(raw []byte) error { return json.Unmarshal(raw, &a.value) }

func (t tree) MarshalJSON() ([]byte, error) { return json.Marshal(t.Children) }

func (t *tree) UnmarshalJSON(raw []byte) error { return json.Unmarshal(raw, &t.Children) }

func (sealed) MarshalText() ([]byte, error) { return []byte("***"), nil }

func (s *sealed) UnmarshalText(text []byte) error {
	s.secret = string(text)
	return nil
}

// size gets its names after its type was first used, as it does if a table is declared above them.
type size int

var sizeNames map[size]string

func (s size) MarshalJSON() ([]byte, error) { return []byte(sizeNames[s]), nil }

func (s *size) UnmarshalJSON([]byte) error { return errors.New("it is not used") }

type storedPoint struct{ Y, X int16 }

var _ = values.Register("point",
	func(p point) (storedPoint, error) { return storedPoint{p.y, p.x}, nil },
	func(s storedPoint) (point, error) {
		if s.X == 13 {
			return point{}, errors.New("unlucky")
		}
		return point{s.X, s.Y}, nil
	})

var _ = values.Register("message",
	func(m *message) ([]byte, error) {
		if m.text == "fail" {
			return nil, errors.New("it fails")
		}
		return []byte(m.text), nil
	},
	func(stored []byte) (*message, error) { return &message{string(stored)}, nil })

var _ = values.RegisterJSON(
	func(m *message) ([]byte, error) { return json.Marshal([]string{m.text}) },
	func(raw []byte) (*message, error) {
		var list [1]string
		err := json.Unmarshal(raw, &list)
		return &message{list[0]}, err
	})
