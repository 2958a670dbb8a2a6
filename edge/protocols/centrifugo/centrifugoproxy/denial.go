package centrifugoproxy

import (
	"fmt"

	"hawser/proto/names"
)

// The codes with which a policy refuses a command. Each message starts with Centrifugo's own text.
const (
	codeUnknownChannel = 102
	codeDenied         = 103
	codeBadRequest     = 107
)

func newError(code uint32, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func errUnknownNamespace(name string) *Error {
	return newError(codeUnknownChannel, "unknown channel: the namespace %q is not in centrifugo.namespaces", names.Clip(name))
}

func errMismatch(name string) *Error {
	return newError(codeBadRequest, "bad request: the name does not match channel_regex of the namespace %q", name)
}

func errNotASCII(name string) *Error {
	return newError(codeBadRequest, "bad request: the name is not ASCII, and the namespace %q has no channel_regex", name)
}

var (
	errPrivate   = newError(codeDenied, "permission denied: a channel whose name starts with $ requires a subscription token")
	errOtherUser = newError(codeDenied, "permission denied: the channel's name does not list the client's user after the #")
)

// errLacks names the permission that the namespace would need for an action.
func errLacks(name, action, permission string) *Error {
	alternative := ""
	if action == string(Subscribe) {
		alternative = ", or send a subscription token"
	}
	return newError(codeDenied, "permission denied: the namespace %q lacks %s; add it to the allow list in centrifugo.namespaces%s",
		name, permission, alternative)
}
