package session

import (
	"testing"

	clientv1 "hawser/proto/client/v1"
)

// TestKindsAreThoseOfTheProtocol verifies that KindOf returns the protocol's field name for
// every command. The metric series are created in advance from those names, so a series
// with any other name would not exist until its first increment.
func TestKindsAreThoseOfTheProtocol(t *testing.T) {
	commands := new(clientv1.ClientMessage).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range commands.Len() {
		m, field := new(clientv1.ClientMessage), commands.Get(i)
		m.ProtoReflect().Set(field, m.ProtoReflect().NewField(field))
		if got := KindOf(m); got != string(field.Name()) {
			t.Errorf("%s is counted as %s: want one name", field.Name(), got)
		}
	}
}
