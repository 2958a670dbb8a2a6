package channelrule

import (
	"math"
	"time"

	"hawser/proto/names"
	"hawser/proto/support/bytesize"
	"hawser/proto/textfile"
)

// Rule defines the permissions and features of the channels that match a pattern. The first matching
// rule applies. Commands for a channel that matches no rule fail with error 404.
type Rule struct {
	// Pattern selects the channels that the rule applies to. The wildcard "*" matches one
	// dot-separated segment, and a final ">" matches one or more. A pattern such as "chat:*"
	// matches every name that starts with "chat:". The placeholder "{user}" matches a user ID.
	// Required.
	Pattern string `yaml:"pattern" accepts:"pattern"`
	// Subscribe controls which clients may subscribe. The value "token" requires a grant in the
	// client's token, "user" admits only the user named by "{user}" in the pattern, and "app" asks
	// the subscribe hook. Required.
	Subscribe Access `yaml:"subscribe" enum:"allow,token,user,app,refuse"`
	// Publish controls which clients may publish. Default refuse. With "subscriber", a client may
	// publish while it is subscribed, and "app" asks the publish hook. The other values work as
	// for "subscribe". Backends can always publish.
	Publish Access `yaml:"publish,omitempty" enum:"allow,token,user,subscriber,app,refuse" default:"refuse"`
	// PublishTo is the destination of client publications. Default app. The value "channel"
	// delivers them to all subscribers, and "app" sends them to the NATS subject
	// hw.in.TENANT.CHANNEL, which must have a subscriber. With "hook", which requires "publish:
	// app", only the publish hook receives them. State rules always use "channel".
	PublishTo Target `yaml:"publish_to,omitempty" enum:"app,channel,hook" default:"app"`
	// Slow is the policy for a slow client whose send queue reaches edge.outbox_bytes. Default
	// disconnect. The value "disconnect" closes the connection with code 4413, "drop_oldest" drops
	// the oldest queued publications, and "conflate" keeps only the newest of each channel.
	Slow SlowPolicy `yaml:"slow,omitempty" enum:"disconnect,drop_oldest,conflate" default:"disconnect"`
	// WhenDegraded selects how the node handles commands while it cannot deliver publications, for
	// example because NATS is unavailable. Default serve. With "serve", it still tries to run
	// them. With "refuse", subscribe, publish and history commands fail immediately with error
	// 503.
	WhenDegraded WhenDegraded `yaml:"when_degraded,omitempty" enum:"serve,refuse" default:"serve"`
	// Class selects whether publications are retained. Default fire. With "fire", they are
	// delivered at most once. With "history", they are stored, and reconnecting clients recover
	// them. With "state", each channel is a stored map of keys. If the pattern of a history or
	// state rule changes, its channels start empty.
	Class Class `yaml:"class,omitempty" enum:"fire,history,state" default:"fire" reload:"restart"`
	// Shared makes each channel the same channel in all linked regions. Default false. A shared
	// rule with history or state must also set home.
	Shared bool `yaml:"shared,omitempty" reload:"restart"`
	// Home is the region that stores the history or the state of the channels. It implies "shared:
	// true".
	Home string `yaml:"home,omitempty" reload:"restart"`
	// HomeGeneration must be increased whenever home is changed. Default 0. The channels start
	// empty in each generation, and their subscribers are notified of a gap. If two regions claim
	// to be the home, the higher generation wins.
	HomeGeneration int `yaml:"home_generation,omitempty" range:"0..1000000" reload:"restart"`
	// Presence enables tracking of each channel's members. Default false. Clients that may
	// subscribe can list them and receive join and leave events.
	Presence bool `yaml:"presence,omitempty"`
	// Sender adds the publisher's verified user ID and the claims in auth.public_claims to each
	// client publication. Default false. This setting applies only to rules with "publish_to:
	// channel".
	Sender bool `yaml:"sender,omitempty"`
	// Tags allows clients to attach tags to their publications. Default false. Backends can always
	// set tags.
	Tags bool `yaml:"tags,omitempty"`
	// Data selects how payloads are encoded for clients that use the JSON protocol, such as the
	// JavaScript SDK. Default auto. With "auto", the node detects JSON, text and binary data.
	// Choose "bytes" for binary payloads that could be mistaken for text or a number. With "text",
	// clients of every protocol receive each payload as a JSON string.
	Data DataForm `yaml:"data,omitempty" enum:"auto,bytes,text" default:"auto"`
	// HistoryMessages is the number of publications retained for each channel. Default 256. All
	// keys that start with "history_" apply only to rules with "class: history". A rule without
	// retention keys shares the stream and the retention of a later, broader history rule.
	HistoryMessages int `yaml:"history_messages,omitempty" range:"1..100000" default:"256" class:"history" reload:"restart"`
	// HistoryAge is the retention period of a publication. Default 24h. Set it to at least
	// auth.resume_window.
	HistoryAge time.Duration `yaml:"history_age,omitempty" range:"2m..720h" default:"24h" class:"history" reload:"restart"`
	// HistoryBytes is the maximum total size of the history of all channels that match this rule.
	// Default 256MiB. Beyond it, the oldest publications are removed.
	HistoryBytes bytesize.Size `yaml:"history_bytes,omitempty" range:"64KiB..1PiB" default:"256MiB" class:"history" reload:"restart"`
	// HistoryChannels is the maximum number of channels that can have history under this rule.
	// Default 1000000. Only backends can exceed it, except in a burst of about 100 ms. Each
	// channel uses about 0.7 KB of memory on every replica.
	HistoryChannels int `yaml:"history_channels,omitempty" range:"1..100000000" default:"1000000" class:"history" reload:"restart"`
	// StateAge is how long a state channel is retained without updates. Default forever, which
	// retains a channel until it is purged. A channel is kept while it has subscribers, and for at
	// least half of this time afterward. All keys that start with "state_" apply only to rules
	// with "class: state".
	StateAge time.Duration `yaml:"state_age,omitempty" range:"2m..87600h" accepts:"2m to 87600h, or forever" default:"forever" class:"state" reload:"restart"`
	// StateBytes is the storage for all state channels that match this rule. Default 256MiB.
	// A channel takes up to twice the size of its keys plus 16 KiB, and the number of channels
	// is limited to one per KiB. When three quarters of the storage are used, updates that add
	// data fail with error 503. Stored keys are never removed to make room.
	StateBytes bytesize.Size `yaml:"state_bytes,omitempty" range:"8MiB..1PiB" default:"256MiB" class:"state" reload:"restart"`
	// StateLease is how long ephemeral and streaming keys outlive a writer that has
	// disappeared. Default 20s. An ephemeral key is then deleted, and a streaming key is
	// cancelled. With less than 20s, a NATS leader election can end the keys of live writers.
	StateLease time.Duration `yaml:"state_lease,omitempty" range:"100ms..1h" default:"20s" class:"state" reload:"restart"`
	// Replicas is the number of NATS servers that store the rule's stream. A value of 0 selects 3
	// replicas, or fewer until the NATS cluster has three servers.
	Replicas int `yaml:"replicas,omitempty" range:"0..5" class:"history,state" reload:"restart"`
	// Storage selects where the rule's stream is stored. Default file. Memory storage is faster,
	// but is lost when NATS restarts.
	Storage Storage `yaml:"storage,omitempty" enum:"file,memory" default:"file" class:"history,state" reload:"restart"`

	// Scope restricts a rule that a protocol implies to some tenants and channels. It is nil for a
	// rule that applies as configured.
	Scope *names.Scope `yaml:"-"`
	// Number is the 1-based position of the configured rule that an effective rule is or derives
	// from. It is 0 if there is no such rule.
	Number int `yaml:"-"`
	// IsDefault marks the rule that applies if the configuration has no channel rules.
	IsDefault bool `yaml:"-"`
}

// Forever is the StateAge of channels that never expire. It is not 0, which means that the key is not set.
const Forever time.Duration = math.MaxInt64

// ForeverText is Forever in configuration syntax.
const ForeverText = "forever"

// FormatDuration returns a duration in configuration syntax.
func FormatDuration(d time.Duration) string {
	if d == Forever {
		return ForeverText
	}
	return textfile.Duration(d)
}

// IsHistory reports whether the channels store their publications.
func (r Rule) IsHistory() bool { return r.Class == History }

// IsState reports whether the channels hold keys instead of publications.
func (r Rule) IsState() bool { return r.Class == State }

// none is the rule of unknown channels. It grants nothing.
var none Rule

// Find returns the first rule that applies to a tenant's channel, or the zero Rule if there is none.
// The caller must not modify the result.
func Find(rules []Rule, tenant, channel string) (r *Rule, known bool) {
	for i := range rules {
		if r := &rules[i]; r.Scope.Includes(tenant, channel) && names.Match(r.Pattern, channel) {
			return r, true
		}
	}
	return &none, false
}

// Class selects whether a channel's publications are retained.
type Class string

// Values of Class.
const (
	Fire    Class = "fire"    // delivered at most once and not retained
	History Class = "history" // stored in a JetStream stream for recovery
	State   Class = "state"   // a map of keys, stored in a JetStream stream
)

// Storage selects where a JetStream stream is stored.
type Storage string

// Values of Storage.
const (
	OnFile   Storage = "file"
	InMemory Storage = "memory"
)

// WhenDegraded selects how a channel handles commands while the node cannot deliver
// publications.
type WhenDegraded string

// Values of WhenDegraded.
const (
	ServeDegraded  WhenDegraded = "serve"  // attempt each command
	RefuseDegraded WhenDegraded = "refuse" // reject commands with error 503
)

// DataForm selects how payloads are encoded in the JSON protocol.
type DataForm string

// Values of DataForm.
const (
	AutoData  DataForm = "auto"  // send JSON and text unchanged, and anything else as bytes
	BytesData DataForm = "bytes" // send every payload as bytes
	TextData  DataForm = "text"  // send every payload as a JSON string
)

// SlowPolicy selects what happens when a client reads publications too slowly.
type SlowPolicy string

// Values of SlowPolicy.
const (
	Disconnect SlowPolicy = "disconnect"  // close the connection
	DropOldest SlowPolicy = "drop_oldest" // drop the oldest queued publications
	Conflate   SlowPolicy = "conflate"    // keep only the newest publication of each channel
)

// Access selects which clients may perform an operation on a channel.
type Access string

// Values of Access.
const (
	Allow   Access = "allow"  // every connected client
	ByToken Access = "token"  // clients whose token grants access to the channel
	ByUser  Access = "user"   // clients of the user that the channel names
	ByApp   Access = "app"    // clients that a hook approves
	Refuse  Access = "refuse" // no client

	BySubscriber Access = "subscriber" // clients that are subscribed to the channel; only for publishing
)

// Target is the destination of a client's publication.
type Target string

// Values of Target.
const (
	ToApp     Target = "app"     // the backend, on hw.in.<tenant>.<channel>
	ToChannel Target = "channel" // all subscribers of the channel
	ToHook    Target = "hook"    // only the publish hook
)
