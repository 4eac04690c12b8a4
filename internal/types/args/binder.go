package args

import (
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/internal/types/gotype"
	"github.com/quorate/quorate/values"
)

// Binder builds the commands or queries of one type, a struct or a pointer to one, from arguments.
//
// A call is built to be validated, and to run. If it has large nested arguments, Check hands the validated struct to its
// first run: see Decoded. Any other call is built twice. So that this costs little, the struct is built in scratch memory that is
// used again. Validate, Apply and Read get a copy of it, unless they are methods of a pointer: they could keep that, and so get a
// struct of their own.
//
// The arguments keep their bytes, by which a retry is recognized. So a Validate that changes its struct runs again on
// the second one. Any other Validate does not, since all commands would wait for it.
type Binder struct {
	codec      *StructCodec
	pointer    bool // the type is a pointer to a struct
	validation validation
	scratch    sync.Pool // of *Scratch
	// mayChange means that Validate can change its struct, and changes that it has done so in Check.
	mayChange bool
	changes   atomic.Bool
	// nested has the positions of the fields that are no scalars, and memoryOf estimates what they take once they are decoded.
	nested   []int
	memoryOf memoryFunc
	// keeps means that Check may return a Decoded.
	keeps bool
	// readsBack means that no adapter can refuse to read what it has written.
	readsBack bool
}

// validator is quorate.Validator.
type validator interface{ Validate() error }

// validation is how a type implements validator.
type validation uint8

const (
	noValidation validation = iota
	validatesByValue
	validatesByPointer
)

func validationOf(t reflect.Type) validation {
	switch {
	case t.Implements(reflect.TypeFor[validator]()):
		return validatesByValue
	case reflect.PointerTo(t).Implements(reflect.TypeFor[validator]()):
		return validatesByPointer
	}
	return noValidation
}

// HasOnlyCheck reports whether a type has a method Check() error and no Validate. That method is never called, so accepting
// the type would drop a check of arguments without a word.
func HasOnlyCheck(t reflect.Type) bool {
	checker := reflect.TypeFor[interface{ Check() error }]()
	return validationOf(t) == noValidation && (t.Implements(checker) || reflect.PointerTo(t).Implements(checker))
}

// validate calls the Validate method of a command or query.
func validate(operation any) error { return operation.(validator).Validate() }

// Scratch holds one command or query at a time.
type Scratch struct {
	// Operation points to a variable of the Binder's type.
	Operation any
	value     reflect.Value // that variable
	fields    []fieldRef    // of the variable, or of what it points to
	arena     stringArena
}

// NewBinder returns a binder for a type, whose struct has the given codec.
func NewBinder(t reflect.Type, codec *StructCodec) *Binder {
	b := &Binder{codec: codec, pointer: t.Kind() == reflect.Pointer}
	b.validation, b.readsBack = validationOf(t), !hasAdapter(t)
	if b.memoryOf = memoryFuncOf(t); b.memoryOf == nil {
		b.memoryOf = func(reflect.Value) int { return 0 }
	}
	for i := range codec.fields {
		if !gotype.ClassOf(codec.fields[i].typ).IsScalar() {
			b.nested = append(b.nested, i)
		}
	}
	b.scratch.New = func() any {
		variable := reflect.New(t)
		s := &Scratch{Operation: variable.Interface(), value: variable.Elem()}
		if !b.pointer {
			s.fields = codec.appendRefs(nil, s.value)
		}
		return s
	}
	return b
}

// KeepChanges makes Revalidate and New apply what Validate changes, and so lets Check return what it has validated. It must be
// called before any other use.
func (b *Binder) KeepChanges(t reflect.Type) {
	b.keeps = true
	b.mayChange = b.validation == validatesByPointer || b.validation == validatesByValue && sharesMemory(t)
}

// sharesMemory reports whether a copy of a value can change the original.
func sharesMemory(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return true
	case reflect.Array:
		return sharesMemory(t.Elem())
	case reflect.Struct:
		return slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return f.IsExported() && sharesMemory(f.Type) })
	}
	return false
}

// Validates reports whether Check calls a method of the type.
func (b *Binder) Validates() bool { return b.validation != noValidation }

// Bind builds a command or query. The caller releases it, unless there is an error or a panic.
func (b *Binder) Bind(args [][]byte) (*Scratch, error) {
	s := b.scratch.Get().(*Scratch)
	if b.pointer {
		s.value.Set(reflect.New(s.value.Type().Elem()))
		s.fields = b.codec.appendRefs(s.fields[:0], s.value.Elem())
	}
	return s, b.codec.set(s.fields, withoutMark(args), &s.arena)
}

// Release makes the memory of a command or query available for the next one.
func (b *Binder) Release(s *Scratch) {
	s.value.SetZero()
	b.scratch.Put(s)
}

// New returns a command or query as it would run, which the caller may keep.
func (b *Binder) New(args [][]byte) (any, error) {
	s, err := b.Bind(args)
	if err != nil {
		return nil, err
	}
	if b.mayChange {
		func() {
			defer func() { _ = recover() }() // Check reports it, and any error
			_ = b.validateBound(s)
		}()
	}
	operation := s.value.Interface() // a copy
	b.Release(s)
	return operation, nil
}

// Check returns no error if arguments are complete and pass the Validate method of the type, if it has one. It
// returns an error of that method as it is. The Decoded is nil unless it is worth keeping.
func (b *Binder) Check(operation string, args [][]byte) (*Decoded, error) {
	if err := b.codec.checkCount(operation, withoutMark(args)); err != nil {
		return nil, err
	}
	s, err := b.Bind(args)
	if err != nil {
		return nil, err
	}
	err = b.validateBound(s)
	if err == nil && b.isWorthKeeping(args) {
		decoded := &Decoded{binder: b}
		decoded.scratch.Store(s)
		for _, arg := range args {
			decoded.argsBytes += len(arg)
		}
		return decoded, nil
	}
	if err == nil && b.mayChange && !b.changes.Load() {
		b.noteChanges(s, args)
	}
	b.Release(s)
	return nil, err
}

// isWorthKeeping reports whether Check returns a Decoded for valid arguments.
func (b *Binder) isWorthKeeping(args [][]byte) bool {
	bytes := 0
	for _, i := range b.nested {
		if i < len(args) {
			bytes += len(args[i])
		}
	}
	return b.keeps && bytes >= decodedBytesMin
}

// SurelyPasses reports whether arguments that the codec has just encoded would pass Check. It does not decode them, so false
// means nothing.
func (b *Binder) SurelyPasses(args [][]byte) bool {
	if b.validation != noValidation || !b.readsBack {
		return false
	}
	for _, i := range b.nested {
		// Only the decoder counts elements. Each takes at least a byte.
		if i < len(args) && len(args[i]) > CountMax {
			return false
		}
	}
	return b.codec.checkCount("", withoutMark(args)) == nil
}

// Take returns the validated command or query, in place of Bind and Revalidate. It returns nil if another run has taken it, if it was
// dropped, or if it is of another binder. d may be nil.
func (b *Binder) Take(d *Decoded) *Scratch {
	if d == nil || d.binder != b {
		return nil
	}
	return d.take()
}

// validateBound calls Validate, if there is one, and keeps what that changes.
func (b *Binder) validateBound(s *Scratch) error {
	switch {
	case b.validation == noValidation:
		return nil
	case b.validation == validatesByPointer:
		own := reflect.New(s.value.Type())
		own.Elem().Set(s.value)
		err := validate(own.Interface())
		s.value.Set(own.Elem())
		return err
	case b.pointer:
		return validate(s.value.Interface())
	}
	return validate(s.Operation) // a pointer to a struct has its methods, and needs no copy of it in an interface
}

// noteChanges compares a validated command or query with its arguments.
func (b *Binder) noteChanges(validated *Scratch, args [][]byte) {
	original, err := b.Bind(args)
	if err != nil {
		return
	}
	if !reflect.DeepEqual(original.Operation, validated.Operation) {
		b.changes.Store(true)
	}
	b.Release(original)
}

// Revalidate makes the changes of Validate to a command or query whose arguments have passed Check in this process.
func (b *Binder) Revalidate(s *Scratch, args [][]byte) error {
	// Check does not look for changes in arguments that it keeps, because that takes a second decoding.
	mayBeUnnoticed := b.mayChange && b.isWorthKeeping(args)
	if !b.changes.Load() && !mayBeUnnoticed {
		return nil
	}
	return b.validateBound(s)
}

// fieldRef refers to a field of a struct that is set from an argument.
type fieldRef struct {
	reflect.Value
	// value points to the same field, if it is a Value: setting that through reflection would
	// allocate it.
	value *values.Value
}

func refTo(v reflect.Value) fieldRef {
	if v.Type() == valueType {
		return fieldRef{v, v.Addr().Interface().(*values.Value)}
	}
	return fieldRef{Value: v}
}

func (c *StructCodec) appendRefs(refs []fieldRef, v reflect.Value) []fieldRef {
	for i := range c.fields {
		refs = append(refs, refTo(v.FieldByIndex(c.fields[i].index)))
	}
	return refs
}

// set sets the fields of a struct, which are all zero, from arguments and defaults.
func (c *StructCodec) set(fields []fieldRef, args [][]byte, arena *stringArena) error {
	for i := range max(c.defaulted, min(len(args), len(c.fields))) {
		var arg []byte
		if i < len(args) {
			arg = args[i]
		}
		if err := c.fields[i].set(fields[i], arg, arena); err != nil {
			return argumentError(c.fields[i].name, err)
		}
	}
	return nil
}

// set sets the field, which is zero, from an argument, if that is not nil, and from defaults.
func (f *field) set(to fieldRef, arg []byte, arena *stringArena) error {
	if arg != nil {
		if err := f.parse(to, arg, arena); err != nil {
			return err
		}
	}
	if f.defaultArg != nil && f.isZero(to.Value) {
		if err := f.parse(to, f.defaultArg, arena); err != nil {
			return err
		}
	}
	if f.applyDefaults != nil {
		return f.applyDefaults(to.Value)
	}
	return nil
}

func (f *field) parse(to fieldRef, arg []byte, arena *stringArena) error {
	if to.Kind() == reflect.Pointer {
		to.Set(reflect.New(to.Type().Elem()))
		to = refTo(to.Elem())
	}
	return f.codec.parse(to, arg, arena)
}

// arenaBytes is the size of one block of a stringArena: about fifty short strings. All of it stays
// in memory as long as one of them does, which is until the call is answered.
const arenaBytes = 1 << 10

// stringArena allocates many short strings in one block. The zero stringArena is ready to use, and
// a nil one allocates each string by itself.
type stringArena struct{ block strings.Builder }

func (a *stringArena) string(b []byte) string {
	if a == nil || len(b) > arenaBytes/8 {
		return string(b)
	}
	if a.block.Cap()-a.block.Len() < len(b) {
		// A new block each time: one that grows would be copied.
		a.block.Reset()
		a.block.Grow(arenaBytes)
	}
	start := a.block.Len()
	a.block.Write(b)
	return a.block.String()[start:]
}
