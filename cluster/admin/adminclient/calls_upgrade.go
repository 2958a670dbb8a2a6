package adminclient

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"hawser/cluster/admin/api"
	"hawser/proto/support/ticks"
)

// upgradePoll is the interval at which AwaitUpgrade requests the state of an upgrade.
const upgradePoll = 100 * time.Millisecond

// ErrUpgradeLost is returned by AwaitUpgrade if the node has no record of the upgrade. Either the
// process has exited and was started again, or a later upgrade has begun.
var ErrUpgradeLost = errors.New("the node has no record of the upgrade")

// ErrNodeExited is returned by AwaitUpgrade if the admin port refuses connections. That port stays
// open during an upgrade, so the process has exited, unless the upgrade has changed admin.listen.
var ErrNodeExited = errors.New("the admin port is closed, so the process has exited and its connections are closed, " +
	"unless admin.listen was changed")

// closedGrace is how long the admin port must be closed before AwaitUpgrade gives up. It covers the
// time that the other nodes take to learn a new admin address.
const closedGrace = 2 * time.Second

// AwaitUpgrade waits until the upgrade with the given ID has ended, or until ctx is done. It keeps
// waiting while the node does not respond. The caller must check the State of the result.
func (c *Client) AwaitUpgrade(ctx context.Context, node, upgrade string) (*api.Upgrade, error) {
	lastOpen := time.Now()
	for {
		u, err := c.LastUpgrade(ctx, node)
		refusal, refused := errors.AsType[*api.Error](err)
		if !isPortClosed(err) {
			lastOpen = time.Now()
		}
		switch {
		case time.Since(lastOpen) > closedGrace:
			return nil, fmt.Errorf("%s: %w: %v", node, ErrNodeExited, err)
		case err == nil && u.ID != upgrade, refused && refusal.Reason == api.ReasonNotFound:
			return nil, fmt.Errorf("adminclient: %s: %w", node, ErrUpgradeLost)
		case err == nil && u.State != api.UpgradeRunning:
			return u, nil
		case refused && !refusal.Temporary:
			return nil, err
		}
		if !ticks.Sleep(ctx, upgradePoll) {
			return nil, errors.Join(err, context.Cause(ctx))
		}
	}
}

// isPortClosed reports whether a connection was refused, either to this client or to the node that
// forwarded the request. Such a node reports the cause only as text.
func isPortClosed(err error) bool {
	return err != nil && strings.Contains(err.Error(), syscall.ECONNREFUSED.Error())
}

// CannotUpgrade reports whether an error from UpgradeNode means that an in-place upgrade is not
// possible, although a restart is. This is the case with older releases and on systems other than
// Linux, for example.
func CannotUpgrade(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	if !ok {
		return false
	}
	return e.Reason == api.ReasonUnsupported || e.Unknown == api.UnknownOperation
}
