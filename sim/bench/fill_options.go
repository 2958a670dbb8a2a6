package bench

import (
	"fmt"

	"github.com/spf13/cobra"

	"hawser/edge/node/config"
	"hawser/proto/support/bytesize"
	"hawser/sim/testbed"
)

const (
	maxFill       = bytesize.TiB
	minCoreMemory = 32 * bytesize.MiB // a smaller value probably lacks its unit
	// recordBytes is a generous allowance for the subject and the headers of a stored message.
	recordBytes = 512
	// trafficBytes is the room for the benchmark's own traffic, which must not displace the filled history.
	trafficBytes = bytesize.GiB
	// historyRule holds the keys of the last rule of "hawser cluster init". Its stream is historyStream.
	historyRule = "pattern: '>', subscribe: token, publish: token, publish_to: channel, class: history"
)

// fillOptions holds the flags that give a cluster stored history, and limit the memory in which it can be cached.
type fillOptions struct {
	size       bytesize.Size // of all payloads; if 0, the channels start empty
	coreMemory bytesize.Size // if 0, there is no limit
}

// sizeFlag is a flag whose value has the syntax of a size in the configuration.
type sizeFlag struct{ *bytesize.Size }

func (f sizeFlag) Set(text string) error { return f.UnmarshalText([]byte(text)) }

func (sizeFlag) Type() string { return "size" }

func (o *fillOptions) addFlags(cmd *cobra.Command) {
	cmd.Flags().Var(sizeFlag{&o.size}, "fill",
		"amount of history to store before the clients connect, such as 256MiB; if 0, the channels start empty")
	cmd.Flags().Var(sizeFlag{&o.coreMemory}, "core-memory",
		"GOMEMLIMIT of each core node, such as 1GiB; if 0, the benchmark sets no limit")
}

func (o fillOptions) validate() error {
	switch {
	case o.size > maxFill:
		return fmt.Errorf("--fill %v: must be at most %v", o.size, maxFill)
	case o.coreMemory != 0 && o.coreMemory < minCoreMemory:
		return fmt.Errorf("--core-memory %v: must be 0 or at least %v", o.coreMemory, minCoreMemory)
	}
	return nil
}

// coreEnvironment returns the additional variables of a core node. An in-place upgrade keeps them.
func (o fillOptions) coreEnvironment() []string {
	if o.coreMemory == 0 {
		return nil
	}
	return []string{fmt.Sprintf("GOMEMLIMIT=%d", o.coreMemory)}
}

// describeLimit returns the report's note about --core-memory, or "".
func (o fillOptions) describeLimit() string {
	if o.coreMemory == 0 {
		return ""
	}
	return fmt.Sprintf("hawser's core nodes have GOMEMLIMIT=%v, which does not limit the kernel's page cache",
		o.coreMemory)
}

// raiseLimits sets the channel rules to the given ones, followed by a history rule that can hold the filling.
// It leaves history_channels alone, because that limit does not apply to backends.
func (f *filling) raiseLimits(settings testbed.Settings, earlierRules string) {
	limit := f.size() + bytesize.Size(f.messages())*recordBytes + trafficBytes
	settings["channels"] = fmt.Sprintf("[%s, {%s, history_bytes: %v, history_messages: %d}]",
		earlierRules, historyRule, limit, f.retained())
	settings["nats.max_store"] = config.Default().NATS.MaxStore + limit + limit/4 // the quarter is for the index
}
