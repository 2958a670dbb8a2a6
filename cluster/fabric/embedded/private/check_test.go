package private

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/tests/testkit"
)

// maxFields is the number of unexported fields that release 0.6.0 used. Lower it when a field is no longer needed.
const maxFields = 35

func readInternals(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../INTERNALS.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func TestFieldsDoNotGrow(t *testing.T) {
	if len(declarations) > maxFields {
		t.Errorf("hawser uses %d unexported fields of nats-server, want at most %d; replace one with a public call",
			len(declarations), maxFields)
	}
}

func TestFieldsAreListed(t *testing.T) {
	page := readInternals(t)
	if count := fmt.Sprint(len(declarations), " unexported fields"); !strings.Contains(page, count) {
		t.Errorf("INTERNALS.md does not say %q", count)
	}
	for _, d := range declarations {
		if !strings.Contains(page, "`"+d.owner+"."+d.name+"`") {
			t.Errorf("INTERNALS.md does not list %s.%s", d.owner, d.name)
		}
	}
}

func TestOnlyReviewedVersionsAreAccepted(t *testing.T) {
	for _, version := range reviewedVersions {
		if err := checkVersion(version); err != nil {
			t.Errorf("%s: %v", version, err)
		}
	}
	first := reviewedVersions[0]
	for _, version := range []string{"2.15.2", "2.15.99", "3.0.0", first + "0", first + "-RC.1", ""} {
		err := checkVersion(version)
		if err == nil || !strings.Contains(err.Error(), "nats-server "+version+",") || !strings.Contains(err.Error(), "@v"+first) {
			t.Errorf("%q: got %v, want an error that names this version and a reviewed one", version, err)
		}
	}
}

// openFileStore returns the store of a running stream.
func openFileStore(t *testing.T) server.StreamStore {
	t.Helper()
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, JetStream: true, StoreDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	connection, err := nats.Connect("", nats.InProcessServer(s), nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	if _, err := connection.RequestWithContext(testkit.Context(t), "$JS.API.STREAM.CREATE.S", []byte(`{"name":"S"}`)); err != nil {
		t.Fatal(err)
	}
	jetStream := AccountJetStream.Of(s.GlobalAccount()).Pointer()
	JetStreamLock.Of(jetStream).RLock()
	stream, found := JetStreamStreams.Of(jetStream).Lookup("S")
	JetStreamLock.Of(jetStream).RUnlock()
	if !found {
		t.Fatal("the stream was not created")
	}
	return stream.Pointer().(Stream).Store()
}

// TestEveryFieldIsChecked expects another type for each field in turn.
func TestEveryFieldIsChecked(t *testing.T) {
	// The real type needs a cluster. Every clustered server in the tests of package embedded checks it.
	type raft struct {
		server.RaftNode
		sync.RWMutex
		initializing bool
		elect        *time.Timer
	}
	group, store := &raft{initializing: false, elect: nil}, openFileStore(t)
	checkAll := func() error { return errors.Join(Check(), CheckGroup(group), CheckStore(store)) }
	if err := checkAll(); err != nil {
		t.Fatal(err)
	}
	for _, d := range declarations {
		wantMismatch(t, d, checkAll)
	}
}

func wantMismatch(t *testing.T, d *declaration, check func() error) {
	t.Helper()
	defer func(original string) { d.typeName = original }(d.typeName)
	d.typeName = "complex64"
	if err := check(); !errors.Is(err, errModified) || !strings.Contains(err.Error(), d.owner+" has no field "+d.name) {
		t.Errorf("%s.%s has another type: got %v, want an error that names the field", d.owner, d.name, err)
	}
}

func TestOtherTypesAreRefused(t *testing.T) {
	type position struct{ seq uint64 }
	type msgId struct{ position }
	type stream struct{}
	for name, err := range map[string]error{
		"another struct":   checkType(reflect.TypeOf(&position{seq: 1}), "msgId"),
		"no pointer":       checkType(reflect.TypeFor[server.StoreMsg](), "StoreMsg"),
		"a promoted field": checkType(reflect.TypeOf(&msgId{position{}}), "msgId"),
		"a missing method": checkType(reflect.TypeFor[*stream](), "stream"),
	} {
		if !errors.Is(err, errModified) {
			t.Errorf("%s: got %v, want %v", name, err, errModified)
		}
	}
}

func TestAccessVerifiesTheOwner(t *testing.T) {
	m := new(server.StoreMsg)
	if *MessageSeq.Of(m) = 7; reflect.ValueOf(m).Elem().FieldByName("seq").Uint() != 7 {
		t.Error("the address is not that of the field")
	}
	defer func() {
		if err, _ := recover().(error); !errors.Is(err, errModified) {
			t.Errorf("got the panic %v, want %v", err, errModified)
		}
	}()
	MessageSeq.Of(new(server.Account))
}
