package node

import (
	"os"
	"testing"

	"hawser/actors"
	"hawser/cluster/acme/acmetest"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/natstest"
	"hawser/edge/node/component"
	"hawser/edge/node/directory"
	"hawser/edge/node/messaging"
	"hawser/edge/node/sessions"
	"hawser/edge/sessions/registry"
)

// TestMain fails the run if the tests leak goroutines.
func TestMain(m *testing.M) { os.Exit(natstest.RunTests(m, acmetest.Endless)) }

// find returns the component of a started node that has type T.
func find[T any](n *Node) T { return component.All[T](&n.components)[0] }

func (n *Node) system() *actors.System       { return find[*sessions.Actors](n).System() }
func (n *Node) fabric() *fabric.Fabric       { return find[*messaging.Broker](n).Fabric() }
func (n *Node) registry() *registry.Registry { return find[*directory.Directory](n).Registry() }
