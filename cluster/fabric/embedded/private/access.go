package private

import (
	"iter"
	"reflect"
	"strings"
	"sync/atomic"
	"unsafe"
)

// declarations lists all fields. It is immutable after the package has been initialized.
var declarations []*declaration

// A declaration names a field, and the type that the field must have.
type declaration struct {
	owner, name, typeName string // immutable

	location atomic.Pointer[location] // set at the first access
}

// A location is the place of a field whose type has been verified.
type location struct {
	owner  reflect.Type // a pointer to the struct
	field  reflect.Type
	offset uintptr
}

func register(qualifiedName, typeName string) *declaration {
	owner, name, _ := strings.Cut(qualifiedName, ".")
	d := &declaration{owner: owner, name: name, typeName: typeName}
	declarations = append(declarations, d)
	return d
}

// find returns the type and the address of the field. It panics if the owner lacks the field, and never touches
// the memory of an unknown type.
func (d *declaration) find(owner any) (reflect.Type, unsafe.Pointer) {
	value, at := reflect.ValueOf(owner), d.location.Load()
	if at == nil || at.owner != value.Type() {
		var err error
		if at, err = d.locate(value.Type()); err != nil {
			panic(err)
		}
		d.location.Store(at)
	}
	return at.field, unsafe.Add(value.Elem().Addr().UnsafePointer(), at.offset) // Addr panics for a nil owner
}

// A Field is a field whose type is exported.
type Field[T any] struct{ declaration *declaration }

func declare[T any](qualifiedName string) Field[T] {
	return Field[T]{register(qualifiedName, reflect.TypeFor[T]().String())}
}

// Of returns the address of the owner's field.
func (f Field[T]) Of(owner any) *T {
	_, address := f.declaration.find(owner)
	return (*T)(address)
}

// An OpaqueField is a field whose type is unexported. It can only be read.
type OpaqueField struct{ declaration *declaration }

func declareOpaque(qualifiedName, typeName string) OpaqueField {
	return OpaqueField{register(qualifiedName, typeName)}
}

// Of returns the owner's field.
func (f OpaqueField) Of(owner any) Value {
	return Value{reflect.NewAt(f.declaration.find(owner)).Elem()}
}

// A Value is a value of an unexported type. Unlike a reflect.Value, it gives no access to undeclared fields. Its methods
// panic if they do not suit the type.
type Value struct{ value reflect.Value }

// IsNil reports whether a pointer or a function is nil.
func (v Value) IsNil() bool { return v.value.IsNil() }

// Pointer returns a pointer as it is, and the address of a struct. The result can be the owner of further fields.
func (v Value) Pointer() any {
	if v.value.Kind() == reflect.Struct {
		return v.value.Addr().Interface()
	}
	return v.value.Interface()
}

// Len returns the length of a slice.
func (v Value) Len() int { return v.value.Len() }

// Index returns an element of a slice.
func (v Value) Index(i int) Value { return Value{v.value.Index(i)} }

// Lookup returns an element of a map whose keys are strings.
func (v Value) Lookup(key string) (element Value, found bool) {
	element = Value{v.value.MapIndex(reflect.ValueOf(key))}
	return element, element.value.IsValid()
}

// Entries iterates over a map whose keys are strings.
func (v Value) Entries() iter.Seq2[string, Value] {
	return func(yield func(string, Value) bool) {
		for key, element := range v.value.Seq2() {
			if !yield(key.String(), Value{element}) {
				return
			}
		}
	}
}
