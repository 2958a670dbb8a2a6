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

// Defaults of Route.
const (
	DefaultTimeout     = 5 * time.Second // as that of an rpc over NATS
	DefaultMaxInFlight = 1000
)

// Route leads methods of clients to a gRPC service, or to a subject of NATS.
type Route struct {
	// RPC is a pattern of methods, such as shop.order or shop.*.
	RPC string
	// Subject is a NATS subject; a final * stands for the last part of the client's method.
	// If it is set, Service, Descriptors, Token and Timeout are ignored.
	Subject string
	// Service is where they lead: grpc://host:port/package.Service, or with /Method behind
	// it. Without a method, the last part of the client's method names it.
	Service string
	// Descriptors is a file with a FileDescriptorSet, as protoc writes it; empty: the
	// backend is asked by reflection.
	Descriptors string
	// Token is sent as Authorization: Bearer; empty: none.
	Token string
	// Timeout bounds a call with one answer.
	Timeout time.Duration
	// MaxInFlight limits the calls in progress. 0 means that the route has no limit of its own.
	MaxInFlight int
	// Authenticates makes clients without a user call this route before any other command.
	// If the call fails, the connection is closed.
	Authenticates bool
}

// target is a Service taken apart.
type target struct {
	origin  string // grpc:// or grpcs://, with the host and the port
	service protoreflect.FullName
	method  protoreflect.Name // "": the client names it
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
		return target{}, errors.Unwrap(err) // without the text, which the caller has
	case u.Scheme != "grpc" && u.Scheme != "grpcs":
		return target{}, fmt.Errorf("scheme %q: want grpc, or grpcs for TLS", u.Scheme)
	case u.Hostname() == "" || u.Port() == "":
		return target{}, errors.New("want a host and its port")
	case u.User != nil || u.RawQuery != "" || u.Fragment != "":
		return target{}, errors.New("want nothing but a host, a service and maybe a method")
	}
	service, method, named := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	t := target{u.Scheme + "://" + u.Host, protoreflect.FullName(service), protoreflect.Name(method)}
	if !t.service.IsValid() {
		return target{}, errors.New("want the full name of a service behind the port, such as /shop.v1.Shop")
	}
	if named && !t.method.IsValid() {
		return target{}, fmt.Errorf("%q is no name of a method", names.Clip(method))
	}
	return t, nil
}

// CheckRPC reports why text cannot be the pattern of a route.
func CheckRPC(text string) error {
	if err := names.CheckPattern(text); err != nil {
		return err
	}
	if !strings.Contains(text, ".") && text != ">" {
		return errors.New("want a service and its method, such as shop.order or shop.*")
	}
	return nil
}

// CheckSubject reports why text cannot be a Subject.
func CheckSubject(text string) error {
	bare := strings.TrimSuffix(text, ".*")
	if err := names.CheckPattern(text); err != nil {
		return err
	}
	if strings.ContainsAny(bare, "*>") {
		return errors.New("want no wildcard but a last *")
	}
	return nil
}

// CheckService reports why text cannot be where a route leads.
func CheckService(text string) error {
	_, err := parseService(text)
	return err
}

// Check reads the descriptors of a route, and reports what it lacks there.
func (r Route) Check() error {
	if r.Subject != "" {
		return CheckSubject(r.Subject)
	}
	t, err := parseService(r.Service)
	if err != nil || r.Descriptors == "" {
		return err
	}
	s, err := readSchema(r.Descriptors)
	if err != nil {
		return err
	}
	return s.verify(t)
}
