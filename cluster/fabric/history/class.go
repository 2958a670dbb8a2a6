package history

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

// MaxClasses limits the number of classes. Each class with history requires a stream and a goroutine.
const MaxClasses = 256

// Limits for one class.
const (
	maxStreamTokenBytes = 200 // NATS limits the whole stream name to 255 bytes
	minHistoryBytes     = 64 << 10
)

// A Class defines how publications are handled on the channels that match a pattern. The
// first matching class applies. History is disabled for channels that do not match any
// class.
type Class struct {
	// Rule needs only the options that channelrule.Rule.Fixed keeps. Defaults are not applied: a
	// HistoryAge or HistoryChannels of 0 means no limit. Outside its home region, a rule has
	// neither history nor state.
	//
	// If Replicas is 0 and the NATS cluster has too few servers for 10s, the stream is created with
	// fewer than 3 replicas, and more are added as servers join. The automatic number is reduced
	// only after there have been fewer embedded servers than replicas for a minute.
	channelrule.Rule
	// PubOnly exempts a class with history from the forwarding of publications that were sent to
	// hw.fire, so that a pattern that NATS cannot express does not affect other channels. No
	// later class with history may overlap such a class.
	PubOnly bool
	// Name sets the stream name to HW_<prefix>_<Name>. If Name is empty, it is derived from
	// the pattern. For example, "chat.>" becomes "chat_all". A class with an explicit name
	// continues to use the same stream when its pattern changes.
	Name string
	// Broadcast is true if the channels have no stream and are shared with other regions.
	Broadcast bool
}

// MaxAge returns how long a publication or an unused state channel is retained. Without a limit, it
// returns 0 for history and channelrule.Forever for state.
func (c Class) MaxAge() time.Duration { return cmp.Or(c.HistoryAge, c.StateAge) }

// MaxBytes returns the size limit of the whole stream on each server.
func (c Class) MaxBytes() int64 { return int64(cmp.Or(c.HistoryBytes, c.StateBytes)) }

// IsInMemory reports whether the stream is stored in memory instead of in files.
func (c Class) IsInMemory() bool { return c.Storage == channelrule.InMemory }

// IsDiverted reports whether the publications of backends must pass through the forwarding node,
// which decides whether they are stored in this region.
func (c Class) IsDiverted() bool { return c.Home != "" && !c.IsState() }

// HasStream reports whether the class stores its channels in a JetStream stream.
func (c Class) HasStream() bool { return c.IsHistory() || c.IsState() }

// Classes is an ordered list of classes.
type Classes []Class

// Validate returns an error for the first invalid class. The error includes the value and
// the accepted range.
func (cs Classes) Validate() error {
	if len(cs) > MaxClasses {
		return fmt.Errorf("fabric: Classes contains %d entries, but at most %d are allowed", len(cs), MaxClasses)
	}
	for i, c := range cs {
		if err := c.validate(); err != nil {
			return fmt.Errorf("fabric: Classes[%d]%w", i, err)
		}
		if !c.HasStream() {
			continue
		}
		for j, other := range cs[:i] {
			if err := c.checkConflict(other); other.HasStream() && err != nil {
				return fmt.Errorf("fabric: Classes[%d] and Classes[%d]: %w", j, i, err)
			}
		}
	}
	return nil
}

func (c Class) validate() error {
	if err := names.CheckRulePattern(c.Pattern); err != nil {
		return fmt.Errorf(".Pattern: %w", err)
	}
	if !c.HasStream() {
		return nil
	}
	switch {
	case len(c.streamToken()) > maxStreamTokenBytes || !names.IsToken(c.streamToken()):
		return fmt.Errorf(".Name %q: must contain only letters, digits, _ and -", names.Clip(c.Name))
	case c.streamToken() == streams.JournalToken:
		return fmt.Errorf(".Name %q: this name is reserved for the connection journal", streams.JournalToken)
	case c.Replicas < 0 || c.Replicas > streams.MaxReplicas:
		return fmt.Errorf(".Replicas %d: must be between 0 and %d", c.Replicas, streams.MaxReplicas)
	case c.IsState():
		return c.validateState()
	case c.HistoryMessages < 1 || c.HistoryMessages > 1_000_000:
		return fmt.Errorf(".HistoryMessages %d: must be between 1 and 1000000", c.HistoryMessages)
	case c.MaxAge() != 0 && c.MaxAge() < streams.MinMaxAge:
		return fmt.Errorf(".HistoryAge %v: must be 0 or at least %v", c.MaxAge(), streams.MinMaxAge)
	case c.MaxBytes() < minHistoryBytes:
		return fmt.Errorf(".HistoryBytes %d: must be at least 65536", c.MaxBytes())
	case c.HistoryChannels < 0:
		return fmt.Errorf(".HistoryChannels %d: must not be negative", c.HistoryChannels)
	}
	return nil
}

// checkConflict returns an error if two classes with streams cannot coexist.
func (c Class) checkConflict(other Class) error {
	if c.streamToken() == other.streamToken() {
		return fmt.Errorf("patterns %q and %q both produce the stream name %q; give one of them an explicit name",
			other.Pattern, c.Pattern, c.streamToken())
	}
	return nil
}

// streamToken returns the last part of the stream's name.
func (c Class) streamToken() string {
	if generation := c.HomeGeneration; generation > 0 {
		c.HomeGeneration = 0
		return fmt.Sprintf("%s-g%d", c.streamToken(), generation)
	}
	if c.IsState() { // a rule that changes its class must not reuse its stream
		c.Class = channelrule.History
		return "STATE_" + c.streamToken()
	}
	if c.Name != "" {
		return c.Name
	}
	token := strings.NewReplacer(".", "_", "*", "any", ">", "all").Replace(c.Pattern)
	if names.CheckMethodPattern(c.Pattern) == nil {
		return token
	}
	// Other characters are not safe in a stream name, which is also a directory name. A hash
	// distinguishes patterns that differ only in such characters.
	words := strings.FieldsFunc(token, func(r rune) bool { return !names.IsToken(string(r)) })
	token = strings.Join(words, "_")
	h := fnv.New32a()
	_, _ = h.Write([]byte(c.Pattern)) // never fails
	return fmt.Sprintf("%.40s_%08x", token, h.Sum32())
}

// StreamName returns the name of the JetStream stream for a class with history.
func (c Class) StreamName(prefix string) string { return streams.Prefix(prefix) + c.streamToken() }

// applyTo returns the given stream configuration, updated with the class's settings. It
// preserves any other settings made by the operator, such as compression and placement. The
// intake parameter is the subject prefix of an indirect stream, or empty for a direct stream.
func (c Class) applyTo(have jetstream.StreamConfig, prefix, intake string) jetstream.StreamConfig {
	want := have
	filter, _ := c.SubjectFilter()
	// An earlier subject transform remains for the replicas that are behind.
	want.Subjects = []string{prefix + ".pub.*." + filter}
	if intake != "" {
		want.Subjects = []string{intake + ">"}
		want.SubjectTransform = &jetstream.SubjectTransformConfig{
			Source:      want.Subjects[0],
			Destination: prefix + ".pub.>",
		}
	}
	want.Retention, want.Discard = jetstream.LimitsPolicy, jetstream.DiscardOld
	want.MaxMsgs = -1
	want.MaxMsgsPerSubject, want.MaxAge, want.MaxBytes = int64(c.HistoryMessages), c.MaxAge(), c.MaxBytes()
	want.Storage = jetstream.FileStorage
	if c.IsInMemory() {
		want.Storage = jetstream.MemoryStorage
	}
	want.Duplicates = c.duplicateWindow()
	want.AllowDirect = true
	want.RePublish = &jetstream.RePublish{Source: prefix + ".pub.>", Destination: prefix + ".live.>"}
	// Gap detection assumes that the oldest messages are removed first. Any other removal
	// would go unnoticed.
	want.AllowRollup, want.AllowMsgTTL = false, false
	want.DenyDelete, want.DenyPurge = true, true
	return want
}

// isUsable reports whether this package can read a stream whose current configuration is
// given by the first argument. The stream's retention limits are ignored.
func isUsable(have, want jetstream.StreamConfig) bool {
	if !slices.Equal(have.Subjects, want.Subjects) || !have.AllowDirect || have.RePublish == nil {
		return false
	}
	republishes := !have.RePublish.HeadersOnly &&
		have.RePublish.Source == want.RePublish.Source && have.RePublish.Destination == want.RePublish.Destination
	return republishes && have.AllowRollup == want.AllowRollup && have.AllowMsgTTL == want.AllowMsgTTL
}

func (c Class) duplicateWindow() time.Duration {
	if c.MaxAge() > 0 {
		return min(streams.DuplicateWindow, c.MaxAge()) // required by NATS
	}
	return streams.DuplicateWindow
}
