package embedded

import (
	"reflect"
	"sync"
)

// The tests cause faults and observe caches through fields of nats-server that package private does not declare.

// fieldValue returns a field of the struct that owner points to, as if the field were exported.
func fieldValue(owner any, name string) reflect.Value {
	field := reflect.ValueOf(owner).Elem().FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}

// fieldOf is like fieldValue, but returns a pointer to the field.
func fieldOf[T any](owner any, name string) *T {
	return fieldValue(owner, name).Addr().Interface().(*T)
}

// readLock takes a read lock on the named mutex, and returns the function that releases it.
func readLock(owner any, name string) (unlock func()) {
	mu := fieldOf[sync.RWMutex](owner, name)
	mu.RLock()
	return mu.RUnlock
}
