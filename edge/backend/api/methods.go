package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/support/apilimits"
	"hawser/proto/support/channelrule"
	"hawser/proto/tags"
	"hawser/proto/trace"
)

// Limits that apply to a single call.
const (
	MaxItems    = 1000 // maximum number of channels in a Broadcast call, or of commands in a Batch call
	MaxCounted  = 100  // maximum number of channels in a Count call
	maxKeyBytes = 128  // maximum length of an idempotency key, which is sent in a NATS header

	defaultPage, maxPage = 100, 1000 // default and maximum page size; the client protocol uses the same values
)

// future waits for the result of an operation that has already started.
type future func(ctx context.Context) (proto.Message, error)

// failedFuture returns a future for an operation that was rejected immediately.
func failedFuture(err error) future {
	return func(context.Context) (proto.Message, error) { return nil, err }
}

// completedFuture returns a future for an operation that has already completed.
func completedFuture(m proto.Message, err error) future {
	return func(context.Context) (proto.Message, error) { return m, err }
}

// result holds the arguments that a done callback received.
type result[T any] struct {
	value T
	err   error
}

// await returns the result from the "done" channel, or an error if ctx is done or the call expires first.
func await[T any](ctx context.Context, done <-chan result[T]) (T, error) {
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
	case <-expiryOf(ctx):
	}
	select {
	case r := <-done: // if the result is also ready, return it instead of a timeout error
		return r.value, r.err
	default:
		var none T
		return none, explainAbort(ctx, errTimeout)
	}
}

// startRequest begins executing a request and returns without waiting for the result. For a
// publication or a direct message, it may first block until the message fits within the
// limit on pending bytes (s.pending).
func (s *Server) startRequest(ctx context.Context, q proto.Message) future {
	if q, ok := q.(*appv1.BatchRequest); ok {
		return s.startBatch(ctx, q)
	}
	from := ctx.Value(callerKey{}).(*caller)
	tenant, err := s.authorize(from, scopeOf(q), q.(interface{ GetTenant() string }).GetTenant())
	if err != nil {
		return failedFuture(err)
	}
	if scopeOf(q) == ScopeRead && !from.isPeeking {
		return s.startRead(ctx, from, tenant, q)
	}
	return s.startMethod(ctx, from, tenant, q)
}

// startMethod starts a request that has been authorized for the tenant.
func (s *Server) startMethod(ctx context.Context, from *caller, tenant string, q proto.Message) future {
	switch q := q.(type) {
	case *appv1.PublishRequest:
		return s.publish(ctx, tenant, q)
	case *appv1.BroadcastRequest:
		return s.broadcast(ctx, tenant, q)
	case *appv1.HistoryRequest:
		return s.history(tenant, q)
	case *appv1.UpdateRequest:
		return s.update(ctx, tenant, q)
	case *appv1.StateRequest:
		return s.readState(tenant, q)
	case *appv1.PurgeRequest:
		return s.purge(tenant, q)
	case *appv1.PresenceRequest:
		return s.presence(tenant, q.GetChannel())
	case *appv1.CountRequest:
		return s.count(tenant, q)
	case *appv1.SessionsRequest:
		return s.listSessions(tenant, q)
	case *appv1.SendRequest:
		return s.send(ctx, tenant, q)
	case *appv1.DisconnectRequest:
		return s.disconnect(tenant, q)
	case *appv1.SubscribeRequest:
		return s.subscribe(tenant, q, from.subscribeData)
	case *appv1.UnsubscribeRequest:
		return s.unsubscribe(tenant, q)
	case *appv1.RefreshRequest:
		return s.refresh(tenant, q, AttemptOf(ctx))
	case *appv1.BlockRequest:
		return s.block(tenant, q)
	case *appv1.UnblockRequest:
		return s.unblock(tenant, q)
	case *appv1.BlockedRequest:
		return s.listBlocked(tenant, q)
	case *appv1.ChannelsRequest:
		return s.listChannels(tenant, q)
	}
	// Every method in the schema needs a case in the switch above.
	return failedFuture(fmt.Errorf("api: no handler for request type %T", q))
}

// checkScope returns an error unless k has the given scope.
func (k *Key) checkScope(scope Scope) error {
	if !slices.Contains(k.Scopes, scope) {
		return newError(403, fmt.Sprintf("API key %s does not have the %q scope", k.Name, scope))
	}
	return nil
}

// scopeOf returns the scope that a request requires. The request must not be a batch.
func scopeOf(q proto.Message) Scope {
	switch q.(type) {
	case *appv1.PublishRequest, *appv1.BroadcastRequest, *appv1.UpdateRequest, *appv1.SendRequest:
		return ScopePublish
	case *appv1.DisconnectRequest, *appv1.SubscribeRequest, *appv1.UnsubscribeRequest, *appv1.RefreshRequest,
		*appv1.BlockRequest, *appv1.UnblockRequest:
		return ScopeUsers
	case *appv1.PurgeRequest:
		return ScopePurge
	}
	return ScopeRead
}

// publication contains the methods that PublishRequest and BroadcastRequest have in common.
type publication interface {
	GetData() []byte
	GetIdempotencyKey() string
	GetSender() *clientv1.Sender
	GetTags() map[string]string
	GetEvent() string
	GetExcludeSession() string
}

func checkPublication(q publication) error {
	if n := len(q.GetIdempotencyKey()); n > maxKeyBytes {
		return newError(400, fmt.Sprintf(`"idempotency_key" is %d bytes long; the limit is %d bytes`, n, maxKeyBytes))
	}
	if !isPrintable(q.GetIdempotencyKey()) {
		return newError(400, `"idempotency_key" must consist of printable ASCII characters without spaces`)
	}
	if user := q.GetSender().GetUser(); user != "" {
		if err := names.CheckUser(user); err != nil {
			return newError(400, "sender: "+err.Error())
		}
	}
	if err := codec.CheckClaims(q.GetSender().GetClaims()); err != nil {
		return newError(400, "sender: "+err.Error())
	}
	if session := q.GetSender().GetSession(); session != "" && !apilimits.IsSessionID(session) {
		return newError(400, fmt.Sprintf(
			`sender: "session" must be a session ID, which consists of 1 to %d letters, digits, underscores or hyphens`,
			apilimits.MaxSessionBytes))
	}
	if from := q.GetSender(); len(from.GetData()) > 0 {
		var err error
		if from.Data, err = codec.CompactMemberData(from.Data); err != nil { // a header cannot contain line breaks
			return newError(400, "sender: "+err.Error())
		}
	}
	if err := cmp.Or(tags.Check(q.GetTags()), names.CheckEvent(q.GetEvent())); err != nil {
		return newError(400, err.Error())
	}
	if session := q.GetExcludeSession(); session != "" && !apilimits.IsSessionID(session) {
		return newError(400, fmt.Sprintf(
			`"exclude_session" must be a session ID, which consists of 1 to %d letters, digits, underscores or hyphens`,
			apilimits.MaxSessionBytes))
	}
	return nil
}

func (s *Server) publish(ctx context.Context, tenant string, q *appv1.PublishRequest) future {
	if err := checkPublication(q); err != nil {
		return failedFuture(err)
	}
	return s.publishTo(ctx, tenant, q.GetChannel(), q)
}

// publishTo starts publishing q to a channel. The caller must already have validated q with
// checkPublication.
func (s *Server) publishTo(ctx context.Context, tenant, channel string, q publication) future {
	rule, err := s.access.Load().rule(tenant, channel)
	if err == nil && rule.IsState() {
		return failedFuture(s.observeWrite("publish", tenant, channel, nil, errIsState))
	}
	data := q.GetData()
	if err == nil && rule.Data == channelrule.TextData {
		data, err = readText(ctx, data)
	}
	if err != nil {
		return failedFuture(s.observeWrite("publish", tenant, channel, nil, err))
	}
	release, err := s.pending.reservePublication(ctx, tenant, len(data))
	if err != nil {
		return failedFuture(s.observeWrite("publish", tenant, channel, nil, err))
	}
	done := make(chan result[*appv1.PublishResponse], 1)
	p := &clientv1.Publication{
		Channel:        channel,
		Sender:         q.GetSender(),
		Tags:           q.GetTags(),
		Event:          q.GetEvent(),
		ExcludeSession: q.GetExcludeSession(),
		Data:           data,
	}
	p.Traceparent, p.Tracestate = trace.Split(trace.CarrierOf(ctx))
	s.publisherOf(ctx).Publish(tenant, q.GetIdempotencyKey(), p, func(at *clientv1.Position, err error) {
		release()
		if err == nil {
			s.recorder.AppPublished()
		}
		done <- result[*appv1.PublishResponse]{
			&appv1.PublishResponse{Position: at},
			s.observeWrite("publish", tenant, channel, at, err),
		}
	})
	return func(ctx context.Context) (proto.Message, error) { return await(ctx, done) }
}

var errUnknownChannel = newError(404, "unknown channel: no channel rule matches this channel name")

// isPrintable reports whether text can be used as a header value without escaping.
func isPrintable(text string) bool {
	for i := range len(text) {
		if text[i] <= ' ' || text[i] > '~' {
			return false
		}
	}
	return true
}

func (s *Server) broadcast(ctx context.Context, tenant string, q *appv1.BroadcastRequest) future {
	if err := cmp.Or(checkItems("channels", len(q.GetChannels()), MaxItems), checkPublication(q)); err != nil {
		return failedFuture(err)
	}
	started := make([]future, len(q.GetChannels()))
	for i, channel := range q.GetChannels() {
		if ctx.Err() != nil {
			started[i] = failedFuture(errNotStarted)
			continue
		}
		started[i] = s.publishTo(ctx, tenant, channel, q)
	}
	return func(ctx context.Context) (proto.Message, error) {
		all := &appv1.BroadcastResponse{}
		for i, wait := range started {
			done, err := wait(ctx)
			published, _ := done.(*appv1.PublishResponse)
			if err != nil {
				all.Failed++
			}
			all.Answers = append(all.Answers, &appv1.BroadcastResponse_Answer{
				Channel:  q.GetChannels()[i],
				Position: published.GetPosition(),
				Error:    s.recordItem(ctx, err),
			})
		}
		return all, nil
	}
}

func checkItems(name string, n, limit int) error {
	if n < 1 || n > limit {
		return newError(400, fmt.Sprintf("%q contains %d items; it must contain between 1 and %d", name, n, limit))
	}
	return nil
}

// startBatch starts the commands in order. It stops starting commands once ctx is done, so that
// work does not continue after the response has been sent or the caller has disconnected.
func (s *Server) startBatch(ctx context.Context, q *appv1.BatchRequest) future {
	if err := checkItems("commands", len(q.GetCommands()), MaxItems); err != nil {
		return failedFuture(err)
	}
	started := make([]future, len(q.GetCommands()))
	done := 0 // number of commands whose results have been collected
	finish := func(end int) {
		for ; done < end; done++ {
			started[done] = completedFuture(started[done](ctx))
		}
	}
	for i, command := range q.GetCommands() {
		body := requestOf(command)
		// A command that requires ScopeUsers changes which sessions receive publications,
		// so it must not overlap with other commands.
		alone := body != nil && scopeOf(body) == ScopeUsers
		if alone {
			finish(i)
		}
		if command.GetRefresh().GetNewToken() {
			ctx = shareTokenCutoff(ctx)
		}
		switch {
		case body == nil:
			started[i] = failedFuture(errEmptyCommand)
		case ctx.Err() != nil:
			started[i] = failedFuture(errNotStarted)
		default:
			started[i] = s.startRequest(ctx, body)
		}
		if alone {
			finish(i + 1)
		}
	}
	return func(ctx context.Context) (proto.Message, error) {
		all := &appv1.BatchResponse{}
		for i, wait := range started {
			done, err := wait(ctx)
			if err != nil {
				all.Failed++
			}
			all.Answers = append(all.Answers, batchAnswer(q.GetCommands()[i], done, s.recordItem(ctx, err)))
		}
		return all, nil
	}
}

var errEmptyCommand = newError(400, "the command is empty; set exactly one field, such as \"publish\"")

// bodyOf returns the field that is set in a command, or nil if the command is empty.
func bodyOf(command *appv1.BatchRequest_Command) protoreflect.FieldDescriptor {
	m := command.ProtoReflect()
	return m.WhichOneof(m.Descriptor().Oneofs().Get(0))
}

// requestOf returns the request that a batch command contains, or nil if the command is
// empty.
func requestOf(command *appv1.BatchRequest_Command) proto.Message {
	if q := command.GetPublish(); q != nil {
		return q // the most frequent command avoids reflection
	}
	field := bodyOf(command)
	if field == nil {
		return nil
	}
	return command.ProtoReflect().Get(field).Message().Interface()
}

// batchAnswer builds the response to one command of a batch. A successful result is stored
// in the response field with the same name as the command's field.
func batchAnswer(
	command *appv1.BatchRequest_Command,
	done proto.Message,
	failure *clientv1.Error,
) *appv1.BatchResponse_Answer {
	if failure != nil {
		return &appv1.BatchResponse_Answer{Body: &appv1.BatchResponse_Answer_Error{Error: failure}}
	}
	if published, ok := done.(*appv1.PublishResponse); ok { // the most frequent response avoids reflection
		return &appv1.BatchResponse_Answer{Body: &appv1.BatchResponse_Answer_Publish{Publish: published}}
	}
	answer := &appv1.BatchResponse_Answer{}
	m := answer.ProtoReflect()
	m.Set(m.Descriptor().Fields().ByName(bodyOf(command).Name()), protoreflect.ValueOfMessage(done.ProtoReflect()))
	return answer
}

func (s *Server) history(tenant string, q *appv1.HistoryRequest) future {
	rule, err := s.access.Load().rule(tenant, q.GetChannel())
	switch {
	case err != nil:
		return failedFuture(err)
	case rule.IsState():
		return failedFuture(errIsState)
	case q.GetNewest() && q.GetSince() != nil:
		return failedFuture(newError(400, `"newest" and "since" cannot be used together`))
	case q.GetBefore() != nil && q.GetSince() != nil:
		return failedFuture(newError(400, `"before" and "since" cannot be used together`))
	case q.GetLimit() > maxPage:
		return failedFuture(newError(400, fmt.Sprintf(`"limit" is %d; it must be at most %d`, q.GetLimit(), maxPage)))
	}
	filter, err := tags.Compile(q.GetFilter())
	if err != nil {
		return failedFuture(newError(400, err.Error()))
	}
	query := &clientv1.GetHistory{
		Channel: q.GetChannel(),
		Since:   q.GetSince(),
		Before:  q.GetBefore(),
		Newest:  q.GetNewest() || q.GetBefore() != nil,
		Limit:   cmp.Or(q.GetLimit(), defaultPage),
	}
	done := make(chan result[*clientv1.History], 1)
	s.broker.History(tenant, query, func(h *clientv1.History, err error) { done <- result[*clientv1.History]{h, err} })
	return func(ctx context.Context) (proto.Message, error) {
		h, err := await(ctx, done)
		if err != nil {
			return nil, err
		}
		pubs := codec.AllForDelivery(filter.Pick(h.GetPublications()),
			rule.Data == channelrule.TextData && usesPlainJSON(ctx))
		if !isViaGateway(ctx) {
			pubs = codec.AllWithoutSenderDetails(pubs)
		}
		return &appv1.HistoryResponse{
			Publications: pubs,
			Position:     h.GetPosition(),
			Earlier:      h.GetEarlier(),
			More:         h.GetMore(),
			Gap:          h.GetGap(),
			Truncated:    h.GetTruncated(),
			Bytes:        rule.Data == channelrule.BytesData,
		}, nil
	}
}

// checkPresence returns an error unless a channel has presence.
func (s *Server) checkPresence(tenant, channel string) error {
	rule, err := s.access.Load().rule(tenant, channel)
	if err == nil && !rule.Presence {
		return newError(403, "presence is not enabled for this channel; set \"presence: true\" in the channel's rule")
	}
	return err
}

func (s *Server) presence(tenant, channel string) future {
	if err := s.checkPresence(tenant, channel); err != nil {
		return failedFuture(err)
	}
	done := make(chan result[*appv1.PresenceResponse], 1)
	s.cluster.Members(tenant, channel, func(members []*clientv1.Member, total, users int, err error) {
		done <- result[*appv1.PresenceResponse]{
			&appv1.PresenceResponse{Members: members, Total: uint32(total), Users: uint32(users)},
			err,
		}
	})
	return func(ctx context.Context) (proto.Message, error) {
		p, err := await(ctx, done)
		if err == nil && !isViaGateway(ctx) {
			p.Members = codec.AllWithoutMemberDetails(p.Members)
		}
		return p, err
	}
}

func (s *Server) count(tenant string, q *appv1.CountRequest) future {
	if err := checkItems("channels", len(q.GetChannels()), MaxCounted); err != nil {
		return failedFuture(err)
	}
	type counts struct{ total, users int }
	started := make([]chan result[counts], len(q.GetChannels()))
	for i, channel := range q.GetChannels() {
		started[i] = make(chan result[counts], 1)
		done := func(total, users int, err error) { started[i] <- result[counts]{counts{total, users}, err} }
		if err := s.checkPresence(tenant, channel); err != nil {
			done(0, 0, err)
		} else {
			s.cluster.Count(tenant, channel, done)
		}
	}
	return func(ctx context.Context) (proto.Message, error) {
		all := &appv1.CountResponse{}
		for i, done := range started {
			one := &appv1.CountResponse_Answer{Channel: q.GetChannels()[i]}
			if n, err := await(ctx, done); err != nil {
				one.Error = s.recordItem(ctx, err)
			} else {
				one.Total, one.Users = uint32(n.total), uint32(n.users)
			}
			all.Answers = append(all.Answers, one)
		}
		return all, nil
	}
}

func (s *Server) send(ctx context.Context, tenant string, q *appv1.SendRequest) future {
	if err := checkTarget(q); err != nil {
		return failedFuture(err)
	}
	release, err := s.pending.reserveSend(ctx, tenant, len(q.GetData()))
	if err != nil {
		return failedFuture(err)
	}
	done := make(chan result[*appv1.SendResponse], 1)
	end := func(delivered bool, err error) {
		release()
		// Not an error even for a gateway, because a retry would duplicate the message.
		unreached, err := splitUnreached(err)
		done <- result[*appv1.SendResponse]{&appv1.SendResponse{Delivered: delivered, Unreached: unreached}, err}
	}
	switch regions, hasRegions := s.cluster.(Regions); {
	case hasRegions && isCommand(ctx):
		regions.SendEverywhere(tenant, q.GetUser(), q.GetSession(), q.GetData(), end)
	case q.GetUser() != "":
		s.broker.SendUser(tenant, q.GetUser(), q.GetData(), end)
	default:
		s.broker.SendSession(tenant, q.GetSession(), q.GetData(), end)
	}
	return func(ctx context.Context) (proto.Message, error) { return await(ctx, done) }
}

func (s *Server) listSessions(tenant string, q *appv1.SessionsRequest) future {
	if err := cmp.Or(checkUser(q.GetUser()), checkAfter(q.GetAfter())); err != nil {
		return failedFuture(err)
	}
	return func(ctx context.Context) (proto.Message, error) {
		page, err := s.cluster.Sessions(ctx, tenant, q.GetUser(), q.GetAfter())
		unreached, err := splitUnreached(err)
		if err != nil {
			return nil, err
		}
		if unreached != nil {
			page.Unreached = unreached
		}
		return page, nil
	}
}
