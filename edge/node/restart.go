package node

import (
	"errors"

	"hawser/cluster/admin/api"
)

// ErrRestart is returned by Run when an operator has requested a restart.
var ErrRestart = errors.New("an operator requested a restart of this node")

// Supervised declares that a supervisor restarts the process whenever it exits. A node that
// is not supervised rejects restart requests. Supervised must be called before Run.
func (n *Node) Supervised() { n.supervised = true }

// restart implements admin.Deps.Restart.
func (n *Node) restart(dry bool) error {
	if !n.supervised {
		return api.Errorf(api.ReasonRefused, "cannot restart %s: it is not running under systemd and node.supervised is off, so nothing would start it again; restart it manually", n.member.Self)
	}
	if !dry {
		select {
		case n.restarts <- struct{}{}:
		default: // a restart is already pending
		}
	}
	return nil
}
