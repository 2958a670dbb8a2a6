package nonnull

import (
	"encoding/json"
	"reflect"
	"strings"
)

// Lists returns a deep copy of v in which nil slices and maps are empty instead. It does not change
// byte slices, types that encode themselves, or fields that their JSON tag would omit.
func Lists(v any) any {
	fill(reflect.ValueOf(&v).Elem())
	return v
}

var marshaler = reflect.TypeFor[json.Marshaler]()

// fill replaces everything that v refers to with a filled copy.
func fill(v reflect.Value) {
	t := v.Type()
	if t.Implements(marshaler) || reflect.PointerTo(t).Implements(marshaler) {
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for i := range t.NumField() {
			field, tag := t.Field(i), t.Field(i).Tag.Get("json")
			if (field.IsExported() || field.Anonymous) && tag != "-" && !(strings.Contains(tag, ",omit") && v.Field(i).IsZero()) {
				fill(v.Field(i))
			}
		}
	case !v.CanSet():
	case kind == reflect.Interface && !v.IsNil():
		v.Set(filledCopy(v.Elem()))
	case kind == reflect.Pointer && !v.IsNil():
		v.Set(filledCopy(v.Elem()).Addr())
	case kind == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		list := reflect.MakeSlice(t, v.Len(), v.Len())
		for i := range reflect.Copy(list, v) {
			fill(list.Index(i))
		}
		v.Set(list)
	case kind == reflect.Map:
		entries := reflect.MakeMapWithSize(t, v.Len())
		for key, value := range v.Seq2() {
			entries.SetMapIndex(key, filledCopy(value))
		}
		v.Set(entries)
	}
}

func filledCopy(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	fill(copied)
	return copied
}
