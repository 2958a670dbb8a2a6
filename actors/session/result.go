package session

import (
	clientv1 "hawser/proto/client/v1"
	carriedv1 "hawser/proto/support/carried/v1"
)

// Result identifies the result of an effect that a command is waiting for. Results are comparable,
// and the zero value means none.
//
// A handover must answer or repeat every unfinished command, and the compiler enforces this: each
// effect must implement Awaits, each event must implement Completes, and only an effect that
// implements carry has a Result.
type Result struct {
	kind any // a nil pointer to the type of the effect
	id   uint64
}

// awaited is an effect with a result.
type awaited interface {
	Effect
	// carry adds what the new process needs to finish the command. A command that only reads is
	// repeated, and any other command fails with ErrInterrupted.
	carry(state *carriedv1.Session)
}

func resultOf[E awaited](id uint32) Result { return Result{(*E)(nil), uint64(id)} }

// connectResult is the result of the Authenticate effect of a connect command, which is complete once
// the session is open. Its id is distinct from that of every refresh command.
var connectResult = Result{(*Authenticate)(nil), 1 << 32}

// Awaits implements Effect.
func (e Authenticate) Awaits() Result {
	if !e.Refresh {
		return connectResult
	}
	return resultOf[Authenticate](e.ID)
}

// Completes implements Event.
func (e Verified) Completes() Result {
	if !e.Refresh {
		return Result{}
	}
	return resultOf[Authenticate](e.ID)
}

// Completes implements Event.
func (e Responded) Completes() Result {
	if e.More {
		return Result{}
	}
	return resultOf[Request](e.ID)
}

func (e Acquire) Awaits() Result      { return resultOf[Acquire](e.Attempt) }
func (e Publish) Awaits() Result      { return resultOf[Publish](e.ID) }
func (e Update) Awaits() Result       { return resultOf[Update](e.ID) }
func (e Request) Awaits() Result      { return resultOf[Request](e.ID) }
func (e ReadHistory) Awaits() Result  { return resultOf[ReadHistory](e.ID) }
func (e ReadPresence) Awaits() Result { return resultOf[ReadPresence](e.ID) } // the shard completes it

func (Opened) Completes() Result        { return connectResult }
func (Reserved) Completes() Result      { return connectResult }
func (e Accepted) Completes() Result    { return e.Response.Completes() }
func (e Acquired) Completes() Result    { return resultOf[Acquire](e.Attempt) }
func (e Published) Completes() Result   { return resultOf[Publish](e.ID) }
func (e Updated) Completes() Result     { return resultOf[Update](e.ID) }
func (e HistoryRead) Completes() Result { return resultOf[ReadHistory](e.ID) }

func (Acquire) carry(*carriedv1.Session)         {} // exportSubscription has added the subscription
func (e Publish) carry(state *carriedv1.Session) { addFailure(state, e.ID, ErrInterrupted) }
func (e Update) carry(state *carriedv1.Session)  { addFailure(state, e.ID, ErrInterrupted) }
func (e Request) carry(state *carriedv1.Session) { addFailure(state, e.ID, ErrInterrupted) }

// carry repeats a refresh command. A connect command is exported by connectCommands.
func (e Authenticate) carry(state *carriedv1.Session) {
	body := &clientv1.ClientMessage_Refresh{Refresh: &clientv1.Refresh{Token: e.Token}}
	state.Commands = append(state.Commands, &clientv1.ClientMessage{Id: e.ID, Body: body})
}

func (e ReadPresence) carry(state *carriedv1.Session) {
	body := &clientv1.ClientMessage_Presence{Presence: &clientv1.GetPresence{Channel: e.Channel}}
	state.Commands = append(state.Commands, &clientv1.ClientMessage{Id: e.ID, Body: body})
}

func (e ReadHistory) carry(state *carriedv1.Session) {
	body := &clientv1.ClientMessage_History{History: &clientv1.GetHistory{
		Channel: e.Query.Channel,
		Since:   e.Query.Since,
		Before:  e.Query.Before,
		Limit:   e.Query.Limit,
		Newest:  e.Query.Newest,
		Filter:  e.Filter.Conditions(),
	}}
	state.Commands = append(state.Commands, &clientv1.ClientMessage{Id: e.ID, Body: body})
}
