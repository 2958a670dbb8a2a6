package route

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"hawser/proto/names"
)

// Default values for Route.
const (
	DefaultTimeout     = 5 * time.Second // matches the timeout of an RPC over NATS
	DefaultMaxInFlight = 1000
)

// Route forwards the client RPCs that match a pattern to a gRPC service or a NATS subject.
type Route struct {
	// RPC is a method pattern, such as shop.order or shop.*.
	RPC string
	// Subject is the NATS subject to forward calls to. A trailing * is replaced by the last
	// part of the client's method name. If Subject is set, the fields Service, Descriptors,
	// Token and Timeout are ignored.
	Subject string
	// Service is the gRPC service to forward calls to, in the form
	// grpc://host:port/package.Service, optionally followed by /Method. If no method is
	// given, the last part of the client's method name is used.
	Service string
	// Descriptors is the path of a FileDescriptorSet file, as written by protoc. If it is
	// empty, the schema is loaded by gRPC reflection.
	Descriptors string
	// DescriptorSet holds the contents of that file if it is not on this machine.
	DescriptorSet string
	// Token, if not empty, is sent as a bearer token in the Authorization header.
	Token string
	// Timeout is the timeout for a unary call.
	Timeout time.Duration
	// MaxInFlight is the maximum number of calls in progress. Zero disables the per-route
	// limit.
	MaxInFlight int
	// Authenticates requires anonymous clients to call this route before they send any
	// other command. If the call fails, the connection is closed.
	Authenticates bool
}

// target is the parsed form of Route.Service.
type target struct {
	origin  string // grpc://host:port or grpcs://host:port
	service protoreflect.FullName
	method  protoreflect.Name // empty if the client chooses the method
}

// address returns the host and the port.
func (t target) address() string {
	_, address, _ := strings.Cut(t.origin, "://")
	return address
}

func parseService(text string) (target, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return target{}, errors.Unwrap(err) // omit the URL, which the caller already has
	case u.Scheme != "grpc" && u.Scheme != "grpcs":
		return target{}, fmt.Errorf("unsupported scheme %q; use grpc, or grpcs for TLS", u.Scheme)
	case u.Hostname() == "" || u.Port() == "":
		return target{}, errors.New("the URL must include a host and a port")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return target{}, errors.New("the URL must not include credentials, a query or a fragment")
	}
	service, method, named := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	t := target{u.Scheme + "://" + u.Host, protoreflect.FullName(service), protoreflect.Name(method)}
	if !t.service.IsValid() {
		return target{}, errors.New("the path must be the full name of a service, such as /shop.v1.Shop")
	}
	if named && !t.method.IsValid() {
		return target{}, fmt.Errorf("%q is not a valid method name", names.Clip(method))
	}
	return t, nil
}

// CheckRPC returns an error if text is not a valid Route.RPC.
func CheckRPC(text string) error {
	if err := names.CheckMethodPattern(text); err != nil {
		return err
	}
	if !strings.Contains(text, ".") && text != ">" {
		return errors.New("the pattern must specify a service and a method, such as shop.order or shop.*")
	}
	return nil
}

// CheckSubject returns an error if text is not a valid Route.Subject.
func CheckSubject(text string) error {
	bare := strings.TrimSuffix(text, ".*")
	if err := names.CheckMethodPattern(text); err != nil {
		return err
	}
	if strings.ContainsAny(bare, "*>") {
		return errors.New("the only wildcard allowed is a trailing *")
	}
	return nil
}

// CheckService returns an error if text is not a valid Route.Service.
func CheckService(text string) error {
	_, err := parseService(text)
	return err
}

// Check validates the route's destination. If the route specifies a descriptor set, Check
// reads the set and verifies that it contains the route's service and method.
func (r Route) Check() error {
	if r.Subject != "" {
		return CheckSubject(r.Subject)
	}
	t, err := parseService(r.Service)
	if err != nil || r.Descriptors == "" {
		return err
	}
	s, err := readSchema(r)
	if err != nil {
		return err
	}
	return s.verify(t)
}
