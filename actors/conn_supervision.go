package actors

import (
	"fmt"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"hawser/actors/mailbox"
	"hawser/actors/session"
)

// spawner creates the protoactor actors of a shard's connections. It is safe for concurrent use.
type spawner struct {
	// Immutable after init.
	parent actor.Context // the shard's context; only its Self method is called
	props  *actor.Props
	name   string

	mu   sync.Mutex
	next *connActor // guarded by mu; the connection that props produces
}

// init makes the actor with the given context the parent of all connections.
func (s *spawner) init(parent actor.Context) {
	s.parent, s.name = parent, parent.Self().Id+"/new"
	s.props = actor.PropsFromProducer(
		func() actor.Actor { return s.next },
		actor.WithMailbox(func() actor.Mailbox { return s.next }),
		actor.WithDispatcher(actor.NewSynchronizedDispatcher(mailbox.Throughput)),
	)
}

// spawn starts c's actor as a child of the shard.
//
// The shard's table already lists its connections, and events are posted directly to the mailbox. The
// actor is therefore kept out of protoactor's set of children and its process registry, which together
// would nearly double its cost. It gets a name only if it fails; see connActor.Fail.
func (s *spawner) spawn(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next = (*connActor)(c)
	system := c.system.actors
	pid, err := actor.DefaultSpawner(system, s.name, s.props, s.parent)
	if err != nil {
		panic(fmt.Sprintf("actors: cannot spawn %s: %v", s.name, err)) // the name is released below
	}
	system.ProcessRegistry.Remove(pid)
	s.next, pid.Id = nil, ""
}

// HandleFailure implements actor.SupervisorStrategy. The shard stops a connection that has panicked.
// It never restarts one, because a socket cannot be reopened.
func (s *shard) HandleFailure(_ *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, _, _ any) {
	supervisor.StopChildren(child)
}

// connActor is a Conn in its roles as protoactor actor and mailbox. As a separate type, it keeps the
// methods of these interfaces out of Conn's API.
type connActor Conn

var (
	_ actor.Actor              = (*connActor)(nil)
	_ actor.Mailbox            = (*connActor)(nil)
	_ mailbox.Actor[any]       = (*connActor)(nil)
	_ actor.SupervisorStrategy = (*shard)(nil)
)

// Receive implements actor.Actor.
func (a *connActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case session.Event:
		(*Conn)(a).dispatch(m)
	case *actor.Stopping: // sent only by the supervisor; a connection that ends normally has nothing to unregister
		(*Conn)(a).abort()
	}
}

// RegisterHandlers implements actor.Mailbox. The dispatcher is always the synchronized one, which the
// mailbox implements itself, so no connection needs to store it.
func (a *connActor) RegisterHandlers(invoker actor.MessageInvoker, _ actor.Dispatcher) {
	a.invoker = invoker
}

// Start implements actor.Mailbox.
func (*connActor) Start() {}

// UserMessageCount implements actor.Mailbox. It counts only the client's frames.
func (a *connActor) UserMessageCount() int { return int(a.frames.Load()) }

// PostUserMessage implements actor.Mailbox.
func (a *connActor) PostUserMessage(m any) { a.mailbox.Post(m, a) }

// PostSystemMessage implements actor.Mailbox. System messages need no priority, because the only events
// that can precede a Stop message are those that a failed actor discards.
func (a *connActor) PostSystemMessage(m any) {
	if m, ok := m.(actor.SystemMessage); ok { // Conn.failed takes the place of SuspendMailbox
		a.mailbox.Post(m, a)
	}
}

// Handle implements mailbox.Actor.
func (a *connActor) Handle(m any) {
	e, isEvent := m.(session.Event)
	switch {
	case !isEvent:
		a.invoker.InvokeSystemMessage(m)
	case (*Conn)(a).isDown(): // protoactor might drop the event, although its sender may be waiting
		(*Conn)(a).dispatch(e)
	default:
		a.invoker.InvokeUserMessage(m)
	}
}

// Fail implements mailbox.Actor. It keeps further events away from the session, whose state may be
// inconsistent, and reports the failure to the shard.
func (a *connActor) Fail(reason, m any) {
	a.system.logPanic(reason, m)
	if a.stopped.Load() {
		c := (*Conn)(a)
		defer c.recoverPanic()
		c.stopFinishing()
		return
	}
	if !a.failed.Swap(true) {
		registry, self := a.system.actors.ProcessRegistry, a.invoker.(actor.Context).Self()
		self.Id = registry.NextId()
		registry.Add(actor.NewActorProcess(a), self.Id) // protoactor removes the entry when the actor has stopped
	}
	a.invoker.EscalateFailure(reason, m)
}
