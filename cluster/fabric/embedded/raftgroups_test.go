package embedded

import (
	"errors"
	"reflect"
	"sync"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

func TestCheckInternals(t *testing.T) {
	real := reflect.TypeFor[server.Server]()
	if err := checkInternals(server.VERSION, real); err != nil {
		t.Errorf("the version in go.mod: %v", err)
	}
	field := func(name string, typ reflect.Type) reflect.StructField {
		return reflect.StructField{Name: name, PkgPath: "server", Type: typ}
	}
	lock, groups := field("rnMu", reflect.TypeFor[sync.RWMutex]()), field("raftNodes", reflect.TypeFor[map[string]server.RaftNode]())
	for name, err := range map[string]error{
		"another release series": checkInternals("2.150.0", real),
		"a missing field":        checkInternals(server.VERSION, reflect.StructOf([]reflect.StructField{lock})),
		"a field of a new type":  checkInternals(server.VERSION, reflect.StructOf([]reflect.StructField{field("rnMu", reflect.TypeFor[sync.Mutex]()), groups})),
		"a group without a list": checkGroupInternals(&struct{ sync.RWMutex }{}),
	} {
		if !errors.Is(err, errInternals) {
			t.Errorf("%s: got %v, want errInternals", name, err)
		}
	}
}
