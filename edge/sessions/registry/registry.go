package registry

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/membership"
	"hawser/cluster/presence"
	"hawser/cluster/ring"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

// Deps are the parts of a node that have the answers.
type Deps struct {
	Node     string // id of this node
	DataDir  string // for the stored lists
	View     func() *ring.View
	Config   func() config.Config
	System   *actors.System
	Fabric   *fabric.Fabric
	Presence *presence.Service
	Journal  func() *journal.Journal            // nil where no accounts are kept
	Forget   func(tenant, user, session string) // what hooks have kept about a user, or an anonymous session
	Grants   *Grants                            // nil where sessions are not resumed
	Logger   *slog.Logger
	Overview
}

// Overview is what a node has for the console and for hawser trace.
type Overview struct {
	Steps    func(length time.Duration, after int64) []*clusterv1.TrafficStep // what this node carried
	Links    func() *clusterv1.LinksAnswer                                    // how it is linked
	NATS     func() *api.NATS                                                 // nil while it is not known
	Webhooks func(context.Context) (*api.Webhooks, error)                     // the receivers of events
	Teller   *FeedPublisher                                                   // tells what happens here
	IsSilent func(node string) bool                                           // reports whether the heartbeats of a node have stopped; may be nil
}

// Registry answers for this node, and collects the answers of all. Its methods may
// be called from any goroutine.
type Registry struct {
	Deps
	topics    map[string]func(question []byte) (answer []byte) // by subject; a nil answer is none
	inquiries chan func()                                      // of other nodes; never closed

	blocks   *blockedUsers
	blocking sync.Mutex // held while a change of blocks is passed to System, to keep the order

	saveErrors        atomic.Uint64
	saveErrorLoggedMs atomic.Int64 // Unix time

	changing chan struct{}  // one for each change that another node asked for; never closed
	changes  sync.WaitGroup // of these
}

// New returns a registry. It answers other nodes between Listen and its stop, while
// Run runs.
func New(d Deps) *Registry {
	r := &Registry{Deps: d, inquiries: make(chan func(), maxInquiries), blocks: newBlockedUsers(d.DataDir, defaultBlockLimits), changing: make(chan struct{}, maxChanging)}
	r.topics = map[string]func([]byte) []byte{
		sessionsTopic: answerBy(r.ownSessions),
		kickTopic:     answerBy(r.kickOwn),
		channelTopic:  answerBy(r.ownChannel),
		kicksTopic:    answerBy(r.ownKicks),
		snapshotTopic: func([]byte) []byte { return r.kickSnapshot() },
		trafficTopic:  answerBy(r.ownTraffic),
		busiestTopic:  answerBy(r.ownBusiest),
		fateTopic:     answerBy(r.ownFate),
		followTopic:   answerBy(func(ask *clusterv1.FollowAsk) *clusterv1.FollowAnswer { return r.Teller.Take(ask, time.Now()) }),
		linksTopic:    answerBy(func(*clusterv1.LinksAsk) *clusterv1.LinksAnswer { return r.Links() }),
		blocksTopic:   answerBy(r.ownBlocks),
		changeTopic:   answerBy(r.ownChange),
		channelsTopic: answerBy(r.ownChannels),
	}
	return r
}

// Run answers other nodes and maintains the access lists, until ctx ends.
func (r *Registry) Run(ctx context.Context) {
	var keeping sync.WaitGroup
	defer keeping.Wait()
	keeping.Go(func() { r.keepLists(ctx) })
	for {
		select {
		case <-ctx.Done():
			return
		case answer := <-r.inquiries:
			answer()
		}
	}
}

// Listen takes the questions of other nodes and of applications, until stop.
func (r *Registry) Listen() (stop func(), err error) {
	listens := []func() (func(), error){
		func() (func(), error) { return r.Fabric.Listen(whereSubject, "", r.answerWhere) },
		func() (func(), error) { return r.Fabric.Serve(presenceService, r.answerPresence) },
	}
	for topic, answer := range r.topics {
		queue := r.later
		if topic == changeTopic || topic == blocksTopic || topic == kickTopic || topic == kicksTopic {
			queue = r.beside
		}
		listens = append(listens, func() (func(), error) { return r.listenTo(topic, answer, queue) })
	}
	return membership.ListenAll(listens...)
}

// later has Run answer: a look at all connections is for one at a time. It reports false
// when maxInquiries wait.
func (r *Registry) later(answer func()) bool {
	select {
	case r.inquiries <- answer:
		return true
	default:
		return false
	}
}

// beside answers on a goroutine of its own, as it waits for sessions or the disk. It
// reports false when maxChanging do.
func (r *Registry) beside(answer func()) bool {
	select {
	case r.changing <- struct{}{}:
	default:
		return false
	}
	r.changes.Go(func() {
		defer func() { <-r.changing }()
		answer()
	})
	return true
}

// listenTo has the questions of a topic answered in queue, until stop. What finds no room
// there gets no answer, so that the asking node reports this one as silent.
func (r *Registry) listenTo(topic string, answer func([]byte) []byte, queue func(func()) bool) (stop func(), err error) {
	end, err := r.Fabric.Listen("node."+r.Node+topic, "", func(_ string, question []byte, reply func([]byte)) {
		queue(func() {
			if text := answer(question); text != nil {
				reply(text)
			}
		})
	})
	if err != nil {
		return nil, err
	}
	return func() {
		end()
		r.changes.Wait()
	}, nil
}

// answerBy has a topic answered by a function of messages.
func answerBy[Q, A proto.Message](answer func(Q) A) func([]byte) []byte {
	return func(data []byte) []byte {
		question, err := decode[Q](data)
		if err != nil {
			return nil
		}
		text, err := proto.Marshal(answer(question))
		if err != nil {
			return nil
		}
		return text
	}
}

// decode returns the message M in data.
func decode[M proto.Message](data []byte) (M, error) {
	var kind M
	m := kind.ProtoReflect().New().Interface().(M)
	return m, proto.Unmarshal(data, m)
}
