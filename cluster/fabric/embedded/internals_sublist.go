package embedded

import (
	"fmt"
	"reflect"

	"github.com/nats-io/nats-server/v2/server"
)

// The public API of nats-server can count the subscriptions that match a subject, but it can name their
// queue groups only by scanning all subscriptions. This file therefore reads unexported fields.

// A sublistLayout locates the fields that HasSubscribers and takeOwnSubscriptions read.
type sublistLayout struct {
	list            []int // in server.Account
	plain, queue    []int // in server.SublistResult
	group, callback []int // in a subscription
}

var sublistFields, errSublistFields = findSublistLayout()

func findSublistLayout() (sublistLayout, error) {
	errLayout := fmt.Errorf("%w: the fields of its subscriptions have changed", errInternals)
	list, _ := reflect.TypeFor[server.Account]().FieldByName("sl")
	plain, hasPlain := reflect.TypeFor[server.SublistResult]().FieldByName("psubs")
	queue, _ := reflect.TypeFor[server.SublistResult]().FieldByName("qsubs")
	if list.Type != reflect.TypeFor[*server.Sublist]() || !hasPlain ||
		plain.Type.String() != "[]*server.subscription" || queue.Type != reflect.SliceOf(plain.Type) {
		return sublistLayout{}, errLayout
	}
	group, _ := plain.Type.Elem().Elem().FieldByName("queue")
	callback, hasCallback := plain.Type.Elem().Elem().FieldByName("icb")
	if group.Type != reflect.TypeFor[[]byte]() || !hasCallback || callback.Type.Kind() != reflect.Func {
		return sublistLayout{}, errLayout
	}
	return sublistLayout{
		list:     list.Index,
		plain:    plain.Index,
		queue:    queue.Index,
		group:    group.Index,
		callback: callback.Index,
	}, nil
}

// sublistOf returns nil if the server has stopped, or is a standalone one of an unknown version. It takes no lock,
// because the list of an account never changes.
func sublistOf(a *server.Account) *server.Sublist {
	if a == nil || errSublistFields != nil {
		return nil
	}
	return (*server.Sublist)(reflect.ValueOf(a).Elem().FieldByIndex(sublistFields.list).UnsafePointer())
}

// HasSubscribers reports whether a message on the subject would reach a client or a stream on any server
// of the cluster, apart from the members of one queue group.
func (e *Server) HasSubscribers(subject, exceptGroup string) bool {
	if e == nil || !e.running.Load() {
		return false
	}
	list := sublistOf(e.server.GlobalAccount())
	if list == nil {
		return false
	}
	result := reflect.ValueOf(list.Match(subject)).Elem() // nats-server never modifies a result
	if result.FieldByIndex(sublistFields.plain).Len() > 0 {
		return true
	}
	groups := result.FieldByIndex(sublistFields.queue)
	for i := range groups.Len() {
		members := groups.Index(i)
		if members.Len() > 0 &&
			string(members.Index(0).Elem().FieldByIndex(sublistFields.group).Bytes()) != exceptGroup {
			return true
		}
	}
	return false
}
