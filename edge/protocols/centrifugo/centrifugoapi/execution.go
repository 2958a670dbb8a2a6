package centrifugoapi

import (
	"slices"

	"hawser/edge/backend/api"
	"hawser/proto/support/channelrule"
)

// Limits for one request.
const (
	maxItems     = 10_000
	maxReadBytes = 8 << 20 // approximate size of the publications, members and channels in the response
)

// command holds the parameters of a method.
type command interface {
	// start begins the command. Only publications may still be in progress when it returns.
	start(x *execution) outcome
}

// outcome waits for the result of a command. It must be called once.
type outcome func() (result any, err error)

// completed returns the outcome of a command that has finished.
func completed(result any, err error) outcome { return func() (any, error) { return result, err } }

// empty is the result of a command that returns nothing.
type empty struct{}

// newCommand returns a pointer to the zero parameters of a method, or nil if the method is unknown.
func newCommand(method string) command {
	switch method {
	case "publish":
		return new(publishCommand)
	case "broadcast":
		return new(broadcastCommand)
	case "subscribe":
		return new(subscribeCommand)
	case "unsubscribe":
		return new(unsubscribeCommand)
	case "disconnect":
		return new(disconnectCommand)
	case "refresh":
		return new(refreshCommand)
	case "presence":
		return new(presenceCommand)
	case "presence_stats":
		return new(presenceStatsCommand)
	case "history":
		return new(historyCommand)
	case "history_remove":
		return new(historyRemoveCommand)
	case "channels":
		return new(channelsCommand)
	case "info":
		return new(infoCommand)
	case "rpc":
		return &invalidCommand{notFound.errorf("hawser has no API extensions")}
	}
	return nil
}

// invalidCommand takes the place of a command that cannot run.
type invalidCommand struct{ err error }

func (c invalidCommand) start(*execution) outcome { return completed(nil, c.err) }

// execution holds the state of one request. It is owned by the request's goroutine.
type execution struct {
	call      *api.Call
	cluster   Cluster
	isUnknown func(channel string) bool
	items     int
	readBytes int
}

var errNotStarted = api.NewError(504,
	"the call timed out before this operation started, so the operation was not performed")

// runAll starts the commands in order. A command that does not publish waits for all earlier
// commands, so that it observes their effects. If runAll returns an error, no command has been started.
func (x *execution) runAll(commands []command) ([]outcome, error) {
	finishReads, err := x.call.ReserveReads(expectPages(commands))
	if err != nil {
		return nil, err
	}
	defer finishReads()
	x.items = len(commands)
	outcomes := make([]outcome, len(commands))
	finished := 0
	for i, c := range commands {
		switch c.(type) {
		case *publishCommand, *broadcastCommand:
		default:
			for ; finished < i; finished++ {
				outcomes[finished] = completed(outcomes[finished]())
			}
		}
		if x.call.Context().Err() != nil {
			c = invalidCommand{errNotStarted}
		}
		switch c.(type) {
		case *historyCommand, *presenceCommand, *channelsCommand, *infoCommand:
			if err := x.checkRoom(); err != nil { // the result would be discarded
				c = invalidCommand{err}
			}
		}
		outcomes[i] = c.start(x)
	}
	return outcomes, nil
}

// expectPages estimates the size of the commands' results; see api.Call.ReserveReads.
func expectPages(commands []command) (pages int) {
	const fewPublications = 4
	for _, c := range commands {
		switch c := c.(type) {
		case *historyCommand:
			if c.Limit < 0 || c.Limit > fewPublications {
				pages += 2
			}
		case *presenceCommand, *channelsCommand:
			pages++
		}
	}
	return pages
}

// itemReply waits for one of several items, and counts its failure.
func (x *execution) itemReply(wait outcome) reply {
	result, err := wait()
	if err != nil {
		x.call.RecordItem(err)
		return reply{Error: translateError(err)}
	}
	return reply{Result: result}
}

// countRead adds an entry of the given size to the response. It fails if the response is too large.
func (x *execution) countRead(size int) error {
	const entryBytes = 64 // field names and numbers
	x.readBytes += size + entryBytes
	return x.checkRoom()
}

// checkRoom fails if the response has reached its limit.
func (x *execution) checkRoom() error {
	if x.readBytes > maxReadBytes {
		return limitExceeded.errorf("the response would be larger than %d MiB; request less data at a time",
			maxReadBytes>>20)
	}
	return nil
}

// checkScope is for commands that may return without calling a method of package api.
func (x *execution) checkScope(scope api.Scope) error {
	if !slices.Contains(x.call.Key.Scopes, scope) {
		return permissionDenied.errorf("API key %s does not have the %q scope", x.call.Key.Name, scope)
	}
	return nil
}

// checkNamespace checks that the key has the given scope, and that the channel's namespace exists.
func (x *execution) checkNamespace(scope api.Scope, channel string) error {
	err := x.checkScope(scope)
	if err == nil && x.isUnknown(channel) {
		return unknownChannel.plain()
	}
	return err
}

// findRule checks that the key has the given scope, and returns the rule of a channel.
func (x *execution) findRule(scope api.Scope, channel string) (*channelrule.Rule, error) {
	if err := x.checkNamespace(scope, channel); err != nil {
		return nil, err
	}
	rule, err := x.call.Rule(channel)
	if err == nil && rule.IsState() {
		err = notAvailable.errorf("the channel is a state channel; use hawser's own API")
	}
	return rule, err
}
