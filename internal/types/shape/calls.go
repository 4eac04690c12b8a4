package shape

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
)

// The shapes of calls are sent as the JSON of a Schema. It has the operations, and the tables that watches
// publish. Its digest is the first half of its SHA-256, as hexadecimal digits.

// DigestBytes is the length of a digest.
const DigestBytes = 32

// Missing is the answer to a digest whose shapes the receiver does not know.
const Missing = "MISSING"

// Calls is the shapes by which a program encodes its calls and decodes their replies. Compatibility is not
// transitive, so a call keeps the shapes of the program that has encoded it, however it is passed on.
type Calls struct {
	schema  *Schema
	encoded []byte
	digest  string
	// compared caches the last result of Conflicts.
	compared atomic.Pointer[comparison]
}

type comparison struct {
	executor  string // its digest
	conflicts map[string]error
}

// sentCalls is the JSON of Calls.
type sentCalls struct {
	Schema
	// Mixed(v0.7.0): that release sends the operations whose arguments have pointers with defaults under this name.
	Marked map[string]Operation `json:"marked,omitempty"`
	// Mixed(v0.7.0): without this flag, that release converts a nested field that is a pointer only in its own shapes, and
	// replaces the field's zero by its default. The flag is set if an argument contains a struct.
	PointerDefaults bool `json:"pointer_defaults,omitempty"`
}

// Untold stands for a sender that tells no shapes, such as a Redis client.
var Untold = NewCalls(new(Schema))

// NewCalls returns the calls of the operations and the watches of the tables in a schema.
func NewCalls(s *Schema) *Calls {
	sent := sentCalls{Schema: *s}
	for _, op := range s.Operations {
		if slices.ContainsFunc(op.Arguments.Fields, func(f Field) bool { return f.Type.containsStruct() }) {
			sent.PointerDefaults = true
		}
	}
	encoded, _ := json.Marshal(sent) // a schema has nothing that JSON lacks
	return &Calls{schema: s, encoded: encoded, digest: digestOf(encoded)}
}

func (t *Type) containsStruct() bool {
	return t.Kind == Struct || t.Elem != nil && t.Elem.containsStruct()
}

// DecodeCalls is the reverse of Digest and Encoded.
func DecodeCalls(digest string, encoded []byte) (*Calls, error) {
	if digest != digestOf(encoded) {
		return nil, errors.New("the shapes do not match their digest")
	}
	var sent sentCalls
	err := json.Unmarshal(encoded, &sent)
	s := &sent.Schema
	if len(sent.Marked) > 0 {
		maps.Copy(sent.Marked, s.Operations)
		s.Operations = sent.Marked
	}
	if err != nil || !s.Valid() {
		return nil, errors.New("the shapes are malformed")
	}
	if !s.validWith(func(t *Type) bool { return t.fits(sentDepthMax) }) {
		return nil, fmt.Errorf("the shapes have a type that is nested more than %d deep, or a name of more than %d bytes", sentDepthMax, sentNameBytesMax)
	}
	return &Calls{schema: s, encoded: slices.Clone(encoded), digest: digest}, nil
}

func digestOf(encoded []byte) string {
	sum := sha256.Sum256(encoded)
	return hex.EncodeToString(sum[:DigestBytes/2])
}

// Encoded returns the shapes as they are sent. The bytes must not be modified.
func (c *Calls) Encoded() []byte { return c.encoded }

// Digest identifies the encoded shapes.
func (c *Calls) Digest() string { return c.digest }

// Has reports whether the shapes include an operation.
func (c *Calls) Has(operation string) bool {
	_, ok := c.schema.Operations[operation]
	return ok
}

// WithoutResults returns the shapes of the same calls from a caller that accepts any result, except of some
// operations.
func (c *Calls) WithoutResults(except ...string) *Calls {
	operations := make(map[string]Operation)
	for name, op := range c.schema.Operations {
		if !slices.Contains(except, name) {
			op.Result = nil
		}
		operations[name] = op
	}
	return NewCalls(&Schema{Operations: operations})
}

// Conflicts returns, by operation, why an executor would misread these calls, or their caller its results. The
// map is usually empty, and must not be modified.
func (c *Calls) Conflicts(executor *Calls) map[string]error {
	return c.compareWith(executor).conflicts
}

var noDifference = new(comparison)

func (c *Calls) compareWith(executor *Calls) *comparison {
	if c.digest == executor.digest || len(c.schema.Operations) == 0 {
		return noDifference
	}
	if known := c.compared.Load(); known != nil && known.executor == executor.digest {
		return known
	}
	result := &comparison{executor: executor.digest, conflicts: make(map[string]error)}
	for name, own := range executor.schema.Operations {
		sent, ok := c.schema.Operations[name]
		if !ok {
			continue
		}
		if err := compareCalls(sent, own); err != nil {
			result.conflicts[name] = fmt.Errorf("operation %s differs between the caller's release and the one that would execute it: %w", name, err)
		}
	}
	c.compared.Store(result)
	return result
}

// compareCalls bounds the text of its error, since the sender chooses the names in it and each refusal repeats it.
func compareCalls(sent, own Operation) error {
	if err := CompareArguments(sent.Arguments, own.Arguments); err != nil {
		return fmt.Errorf("in its arguments, %.400v: restore the order and the types of the fields, or give the changed operation a new name", err)
	}
	if sent.Result == nil || own.Result == nil {
		return nil
	}
	if err := compareResults(inCall, "", sent.Result, own.Result); errors.Is(err, errRemoved) {
		return fmt.Errorf("in its result, %.400v: upgrade the caller", err)
	} else if err != nil {
		return fmt.Errorf("in its result, %.400v: restore the field, or give the changed operation a new name", err)
	}
	return nil
}

// WatchConflict returns why this caller would misread the changes of a table, or nil. own is the shape of the
// table in the release of the node, and recorded that in the state, if it has one.
func (c *Calls) WatchConflict(table string, own, recorded Table) error {
	watcher := c.schema.Tables[table]
	if recorded.Row == nil { // no migration has begun without a record
		recorded = Table{Version: own.Oldest(), Key: own.Key, Row: own.Rows()[0]}
	}
	switch {
	case recorded.Row == nil, watcher.Key == own.Key && watcher.Row == own.Row && watcher.Version == own.Version:
		return nil // nothing is known, or the watcher has the types of the node
	case watcher.Row == nil:
		// The shapes of a watcher lack the tables of the databases above 0, which have version 1. No migrated table is sent
		// to a watcher that has not told its shape.
		watcher = Table{Version: 1, Key: recorded.Key, Row: recorded.Row}
	}
	return compareTables(recorded, watcher)
}
