package session

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"time"

	"hawser/proto/cause"
	"hawser/proto/names"
	carriedv1 "hawser/proto/support/carried/v1"
	"hawser/proto/support/channelrule"
	"hawser/proto/tags"
)

type (
	// Imported must be the first event of a session that Import has returned. It continues the
	// work that the old process left unfinished.
	Imported struct {
		state      *carriedv1.Session
		selections []Selection // one for each subscription
		now        time.Time
	}
	// Rejoin restores delivery for a subscription that had been joined before a handover. It
	// replaces both Acquire and Join. The session already treats the subscription as joined, and
	// needs no result unless the effect fails with JoinFailed or Terminate.
	Rejoin struct {
		Join
		Live         bool   // the client has received "subscribed", so the message must not be repeated
		Grant        string // the grant for the "subscribed" message of a server-side subscription
		State        bool   // the channel was a state channel
		StateStarted bool   // the client has received the first state message
		UserEvents   bool   // the client has received the list of users and receives its changes
		User         string // the user as whom the session appears in the channel
	}
	// Terminate ends a subscription that the node cannot continue.
	Terminate struct {
		Channel string
		Err     error
	}
)

func (Imported) Completes() Result  { return Result{} }
func (Rejoin) Awaits() Result       { return Result{} }
func (Terminate) Completes() Result { return Result{} }

// maxImportedChannels is the highest valid value of Config.MaxChannels. An imported session keeps
// its subscriptions even if the configured limit is now lower.
const maxImportedChannels = 10_000

// unknownTokenLife is the longest time for which a subscription lasts if the expiry of its token is unknown.
const unknownTokenLife = 5 * time.Minute

// staleTicket replaces the ticket of a change that the backend requested from the old process.
// Nothing is waiting for its result.
const staleTicket = math.MaxUint32

// Import validates the result of Export and returns the session, along with its first event. The
// group replaces Handshake.Group, and the epoch replaces Open.Epoch.
func Import(
	config *Settings,
	state *carriedv1.Session,
	group uint16,
	epoch uint64,
	now time.Time,
) (Session, Imported, error) {
	s := Session{config: config.forPath(state.GetPath()), group: group}
	if err := s.importPhase(state, epoch); err != nil {
		return s, Imported{}, err
	}
	s.importLimits(state, now)
	if s.phase != phaseNew {
		s.user, s.usesSDK, s.moving, s.superseded = state.User, state.UsesSdk, state.Moving, state.Superseded
		s.flags.set(flagByLogin, state.ByLogin)
		s.flags.set(flagInvited, state.Invited)
		if state.Subscribe != nil || state.Publish != nil || state.PublicClaims != nil || state.Path != "" {
			s.claims = &claims{
				subscribe: state.Subscribe,
				publish:   state.Publish,
				public:    state.PublicClaims,
				path:      state.Path,
			}
		}
	}
	selections, err := s.importSubscriptions(state.Subscriptions)
	return s, Imported{state, selections, now}, err
}

// ImportHandshake reverses Handshake.Export.
func ImportHandshake(h *carriedv1.Handshake, group uint16) Handshake {
	return Handshake{
		Token:  h.GetToken(),
		Remote: h.GetRemote(),
		Header: h.GetHeader(),
		Path:   h.GetPath(),
		Raw:    importRaw(h),
		Group:  group,
	}
}

func (s *Session) importPhase(state *carriedv1.Session, epoch uint64) error {
	switch state.GetPhase() {
	case carriedv1.Session_PHASE_NEW:
		s.transient = &transient{handshake: ImportHandshake(state.Handshake, s.group)}
	case carriedv1.Session_PHASE_LOGIN:
		r, h := state.Reservation, ImportHandshake(state.Handshake, s.group)
		open := Open{
			Remote:        h.Remote,
			ClientName:    r.GetClientName(),
			ClientVersion: r.GetClientVersion(),
			Trace:         r.GetTrace(),
			Epoch:         epoch,
		}
		if r.GetExpiresUnixMs() != 0 {
			open.Expires = time.UnixMilli(r.ExpiresUnixMs)
		}
		s.phase, s.transient = phaseVerifying, &transient{handshake: h, opening: true, channels: r.GetChannels(),
			login: &login{reserved: Reserved{Open: open, Resumed: r.GetResumed(), From: r.GetFrom()}}}
	case carriedv1.Session_PHASE_OPEN:
		s.phase = phaseOpen
	case carriedv1.Session_PHASE_CLOSING:
		s.phase, s.closeCause = phaseClosing, cause.Code(state.CloseCause)
	default:
		return fmt.Errorf("unknown session phase %d", state.GetPhase())
	}
	return nil
}

func (s *Session) importSubscriptions(all []*carriedv1.Subscription) ([]Selection, error) {
	switch {
	case len(all) == 0:
		return nil, nil
	case s.phase < phaseOpen:
		return nil, errors.New("a session that is not open has subscriptions")
	case len(all) > maxImportedChannels:
		return nil, fmt.Errorf("the session has %d subscriptions, but the maximum is %d", len(all), maxImportedChannels)
	}
	selections, seen := make([]Selection, len(all)), make(map[string]bool)
	s.subs = make([]subscription, 0, len(all))
	for i, state := range all {
		filter, err := tags.Compile(state.Filter)
		if err = errors.Join(err, names.CheckChannel(state.Channel)); err != nil {
			return nil, err
		}
		joined := state.Stage == carriedv1.Subscription_STAGE_JOINING ||
			state.Stage == carriedv1.Subscription_STAGE_LIVE
		isAcquiring := state.Stage == carriedv1.Subscription_STAGE_ACQUIRING && s.phase != phaseClosing
		hasValidStage := joined || isAcquiring
		if seen[state.Channel] || !hasValidStage {
			return nil, fmt.Errorf("the subscription to %q is a duplicate or has an invalid stage", state.Channel)
		}
		seen[state.Channel], selections[i] = true, Selection{Filter: filter, Latest: state.Latest}
		s.attempts++
		sub := subscription{
			channel:     state.Channel,
			attempt:     s.attempts,
			id:          state.Id,
			joined:      joined,
			present:     state.Present,
			watch:       state.Watch,
			byServer:    state.ByServer,
			grounds:     grounds(state.GetGrounds()),
			wantsAccess: state.WantsAccess,
		}
		if sub.byServer && sub.id != 0 {
			sub.id = staleTicket
		}
		p := state.Permit
		s.setPermit(sub.channel, Permit{
			User:    p.GetUser(),
			Claims:  p.GetClaims(),
			Data:    p.GetData(),
			Publish: p.GetPublish(),
			EndsMs:  state.EndsUnixMs,
		})
		s.subs = append(s.subs, sub)
		if !joined {
			s.keepMemberData(sub.channel, state.MemberData)
		}
	}
	return selections, nil
}

// continueImported restores the subscriptions, and then answers or repeats the unfinished commands.
func (s *Session) continueImported(e Imported, out []Effect) []Effect {
	for i, state := range e.state.Subscriptions {
		sub := &s.subs[i]
		if state.Grounds == nil {
			out = s.inferGrounds(sub, state.ByToken, e.now, out)
		} else if state.EndsUnixMs != 0 {
			out = append(out, ScheduleReview{time.UnixMilli(state.EndsUnixMs)})
		}
		if !sub.joined {
			out = append(out, Acquire{
				Channel:   sub.channel,
				Attempt:   sub.attempt,
				Since:     state.Since,
				Selection: e.selections[i],
			})
			continue
		}
		sub.readOnly = sub.wantsAccess && s.isReadOnly(sub.channel) // the previous process has told the client
		out = append(out, Rejoin{
			Join: Join{
				Channel:   sub.channel,
				Attempt:   sub.attempt,
				ID:        state.Id,
				Since:     state.Since,
				Selection: e.selections[i],
				Watch:     sub.watch,
				Expires:   s.tokenExpiry(sub),
			},
			Live:         state.Stage == carriedv1.Subscription_STAGE_LIVE,
			Grant:        state.Grant,
			State:        state.State,
			StateStarted: state.StateStarted,
			UserEvents:   state.UserEvents,
			User:         s.UserIn(sub.channel),
		})
		out = sub.enterPresence(s.ClaimsIn(sub.channel), nil, out)
	}
	if s.phase == phaseClosing {
		return out
	}
	for _, m := range e.state.Failures {
		out = append(out, Reply{m})
	}
	return s.runIssued(Issued{Messages: e.state.Commands}, out)
}

// inferGrounds completes a subscription from release 0.7.0, which recorded neither its grounds nor the expiry of
// its token. A wrong guess only makes the client subscribe again.
func (s *Session) inferGrounds(sub *subscription, hasToken bool, now time.Time, out []Effect) []Effect {
	switch rule, _ := s.config.rule(sub.channel); {
	case sub.byServer:
		sub.grounds = byBackend
	case hasToken && s.config.isDialect: // the translator knows the expiry
		sub.grounds = byToken
	case hasToken: // the clients must not all fetch their tokens at once
		sub.grounds = byToken
		delay := time.Duration(crc32.ChecksumIEEE([]byte(s.user+sub.channel))) * time.Millisecond % unknownTokenLife
		return s.setEnd(sub.channel, now.Add(delay), out)
	case rule.Subscribe == channelrule.ByApp && s.config.isDialect:
		sub.grounds = byBackend
	case rule.Subscribe == channelrule.ByApp:
		sub.grounds = byHook
	}
	return out
}

// ShareChannelName makes a subscription use the given copy of its channel's name, instead of
// keeping one copy per subscriber.
func (s *Session) ShareChannelName(channel string) {
	if i := s.findSubscription(channel); i >= 0 {
		s.subs[i].channel = channel
	}
}

// terminate ends a subscription and tells the client why.
func (s *Session) terminate(e Terminate, out []Effect) []Effect {
	i := s.findSubscription(e.Channel)
	if i < 0 {
		return out
	}
	s.flags.set(flagAccessEnded, s.inFlight > 0)
	sub := s.subs[i]
	s.removeSubscription(i)
	if !sub.joined {
		return append(out, sub.fail(e.Err), Release{sub.channel})
	}
	return sub.leavePresence(append(out, Leave{Channel: sub.channel, Error: ErrorMessageFor(0, e.Err).GetError()},
		Release{sub.channel}))
}
