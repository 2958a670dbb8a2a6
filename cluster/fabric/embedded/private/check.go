package private

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// reviewedVersions are the versions of nats-server that hawser accepts, oldest first. Patch releases also change
// functions on which hawser depends, so each version needs a review, which testdata records.
var reviewedVersions = []string{"2.15.3", "2.15.4"}

// errModified describes a copy of nats-server that has a reviewed version number, but other types.
var errModified = errors.New("fabric: this binary was built with a modified copy of nats-server " + server.VERSION +
	", which hawser cannot run; build it with the version in hawser's go.mod")

// Check returns an error unless the version of nats-server has been reviewed, and its types have the declared fields.
// No exported type leads to a Raft group or a file store, so CheckGroup and CheckStore need a running one.
func Check() error {
	if err := checkVersion(server.VERSION); err != nil {
		return err
	}
	return errors.Join(
		checkType(reflect.TypeFor[*server.Server](), "Server"),
		checkType(reflect.TypeFor[*server.Account](), "Account"),
		checkType(reflect.TypeFor[*server.SublistResult](), "SublistResult"),
		checkType(reflect.TypeFor[*server.StoreMsg](), "StoreMsg"),
	)
}

// CheckGroup returns an error unless the Raft group has the declared fields.
func CheckGroup(group server.RaftNode) error { return checkType(reflect.TypeOf(group), "raft") }

// CheckStore returns an error if the store keeps files, and it or its blocks lack a declared field.
func CheckStore(store server.StreamStore) error {
	if store.Type() != server.FileStorage {
		return nil
	}
	return checkType(reflect.TypeOf(store), "fileStore")
}

func checkVersion(version string) error {
	if slices.Contains(reviewedVersions, version) {
		return nil
	}
	return fmt.Errorf("fabric: this binary was built with nats-server %s, but this version of hawser depends on internals "+
		"of nats-server and runs only with %s; update hawser, or build it with one of those versions "+
		"(go get github.com/nats-io/nats-server/v2@v%s)",
		version, strings.Join(reviewedVersions, " or "), reviewedVersions[0])
}

// requiredMethods holds the interfaces to which the fabric converts unexported types, by the name of the type.
var requiredMethods = map[string]reflect.Type{
	"raft":   reflect.TypeFor[GroupLock](),
	"stream": reflect.TypeFor[Stream](),
}

// checkType verifies the declared fields of the named struct, to which the first argument points, and those of the
// structs to which these fields lead.
func checkType(pointer reflect.Type, owner string) error {
	if methods := requiredMethods[owner]; methods != nil && !pointer.Implements(methods) {
		return fmt.Errorf("%w: %v lacks the methods of %v", errModified, pointer, methods)
	}
	for _, d := range declarations {
		if d.owner != owner {
			continue
		}
		at, err := d.locate(pointer)
		if err != nil {
			return err
		}
		inner := innermostType(at.field)
		if err := checkType(reflect.PointerTo(inner), inner.Name()); err != nil {
			return err
		}
	}
	return nil
}

// innermostType returns the type that remains without all pointers, slices and maps.
func innermostType(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	return t
}

// locate finds the field in the struct to which the given type points.
func (d *declaration) locate(pointer reflect.Type) (*location, error) {
	if pointer.Kind() != reflect.Pointer || pointer.Elem().Kind() != reflect.Struct || pointer.Elem().Name() != d.owner {
		return nil, fmt.Errorf("%w: %v is not a pointer to the struct %s", errModified, pointer, d.owner)
	}
	field, found := pointer.Elem().FieldByName(d.name)
	isPromoted := len(field.Index) > 1 // its offset would refer to the embedded struct
	if !found || isPromoted || field.Type.String() != d.typeName {
		return nil, fmt.Errorf("%w: %s has no field %s of type %s", errModified, d.owner, d.name, d.typeName)
	}
	return &location{owner: pointer, field: field.Type, offset: field.Offset}, nil
}
