package gotype

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

// A time is stored in UTC. A marshaler that writes a local date or clock time, without its zone, then writes another one. Whether
// that happens depends on the value: a date that is in UTC already is safe. So each value is checked when it is stored or sent.

// IsDate reports whether a type has a marshaler around a time.
func IsDate(t reflect.Type) bool {
	m := Of(t).Methods
	return m != nil && m.hasTimes
}

// HasDates reports whether IsDate holds for a type, or for any type inside it.
func HasDates(t reflect.Type) bool {
	if known, ok := withDates.Load(t); ok {
		return known.(bool)
	}
	found := reaches(t, storedParts, make(map[reflect.Type]bool), IsDate)
	withDates.Store(t, found)
	return found
}

// withDates caches the results of HasDates.
var withDates sync.Map // reflect.Type to bool

// DateError refuses a value that would be shown as another date or clock time once it is stored.
type DateError struct {
	value reflect.Value
	after []byte
}

// Error implements error.
func (e *DateError) Error() string {
	return fmt.Sprintf("a %s would come back as %.80s, because it is stored without its time zone: "+
		"make the time in UTC, or convert it with In in the marshaler", e.value.Type(), e.after)
}

// FromUnmarshaler reports whether the unmarshaler of the type makes such a value of its JSON too. The zone then belongs to the
// type, and not to this value alone.
func (e *DateError) FromUnmarshaler() bool {
	again, ok := Of(e.value.Type()).Methods.Reread(e.value)
	return ok && checkDate(again) != nil
}

// CheckDates returns an error if a part of v would be shown as another date or clock time once it is stored.
func CheckDates(v reflect.Value) *DateError {
	if !HasDates(v.Type()) {
		return nil
	}
	if IsDate(v.Type()) {
		if err := checkDate(v); err != nil {
			return err
		}
	}
	parts := partsOf(v)
	for i := 0; Of(v.Type()).Class == Struct && i < v.NumField(); i++ {
		if f := v.Type().Field(i); f.IsExported() && jsonwire.Stored(f) && jsonwire.Embedded(f) { // it may have a marshaler of its own
			parts = append(parts, v.Field(i))
		}
	}
	if Of(v.Type()).Class == Map {
		parts = append(parts, v.MapKeys()...)
	}
	for _, part := range parts {
		if err := CheckDates(part); err != nil {
			return err
		}
	}
	return nil
}

// checkDate is CheckDates for the marshaler of v alone. Storing a time changes its clock and its zone. A marshaler that writes both
// still means the same instant, and one that converts the time writes the same as before. So a value is refused if its JSON
// follows the clock of a time, but not the zone.
func checkDate(v reflect.Value) *DateError {
	var local []string // the fields that have times outside UTC
	stored := mapTimes(v, "", func(field string, at time.Time) time.Time {
		if _, offset := at.Zone(); offset != 0 && !slices.Contains(local, field) {
			local = append(local, field)
		}
		return at.UTC()
	})
	if len(local) == 0 {
		return nil
	}
	m := Of(v.Type()).Methods
	before, _ := m.JSON(v) // nil if it fails
	for _, field := range local {
		isUnchangedBy := func(change func(time.Time) time.Time) bool {
			text, _ := m.JSON(mapTimes(v, "", func(in string, at time.Time) time.Time {
				if in != field {
					return at
				}
				return change(at)
			}))
			return bytes.Equal(text, before)
		}
		if !isUnchangedBy(time.Time.UTC) && isUnchangedBy(withoutZone) {
			after, _ := m.JSON(stored)
			return &DateError{v, after}
		}
	}
	return nil
}

// withoutZone returns the time in UTC that has the same date and clock.
func withoutZone(at time.Time) time.Time {
	_, offset := at.Zone()
	return at.UTC().Add(time.Duration(offset) * time.Second)
}

// partsOf returns the stored fields of a struct, the elements of a list or map, or what a pointer points to.
func partsOf(v reflect.Value) (parts []reflect.Value) {
	switch own := Of(v.Type()); own.Class {
	case Struct:
		for _, f := range jsonwire.StoredFields(v.Type()) {
			parts = append(parts, v.FieldByIndex(f.Index))
		}
	case Pointer:
		if !v.IsNil() {
			parts = append(parts, v.Elem())
		}
	case Slice, Array, Map:
		for _, element := range v.Seq2() {
			parts = append(parts, element)
		}
	}
	return parts
}

// mapTimes returns a copy of v with the results of convert in place of its stored times. field identifies the field of v, and is
// the same for all elements of a list or map.
func mapTimes(v reflect.Value, field string, convert func(field string, at time.Time) time.Time) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	own := Of(v.Type())
	switch {
	case own.Class == Time:
		copied.Set(reflect.ValueOf(convert(field, v.Convert(timeType).Interface().(time.Time))).Convert(v.Type()))
	case own.Class == Adapted && reaches(own.Adapter.Stored, storedParts, make(map[reflect.Type]bool), IsTime):
		stored, err := own.Adapter.To(v)
		if err != nil || own.Adapter.From(mapTimes(stored, field, convert), copied) != nil {
			return v // the encoder reports the error of an adapter
		}
	case own.Class == Map:
		copied.Set(reflect.MakeMap(v.Type()))
		for key, element := range v.Seq2() {
			copied.SetMapIndex(key, mapTimes(element, field, convert))
		}
		return copied
	case own.Class == Slice && !v.IsNil():
		copied.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
	case own.Class == Pointer && !v.IsNil():
		copied.Set(reflect.New(v.Type().Elem()))
		copied.Elem().Set(v.Elem())
	}
	for i, part := range partsOf(copied) {
		inner := field
		if own.Class == Struct {
			inner = fmt.Sprint(field, ".", i)
		}
		part.Set(mapTimes(part, inner, convert))
	}
	return copied
}
