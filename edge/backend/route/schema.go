package route

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"hawser/proto/support/spell"
)

// schema describes the services and message types of a backend. It is immutable.
type schema struct {
	files *protoregistry.Files
	types *dynamicpb.Types // the message types that the schema's files define
}

// readSchema reads a descriptor set file, as written by protoc.
func readSchema(r Route) (_ *schema, err error) {
	path, raw := r.Descriptors, []byte(r.DescriptorSet)
	if len(raw) == 0 {
		if raw, err = os.ReadFile(path); err != nil {
			return nil, err
		}
	}
	set := new(descriptorpb.FileDescriptorSet)
	if err := proto.Unmarshal(raw, set); err != nil || len(set.File) == 0 {
		return nil, fmt.Errorf("%s is not a descriptor set; to create a descriptor set, run protoc with --include_imports and --descriptor_set_out", path)
	}
	s, err := newSchema(set.File)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// newSchema links file descriptors into a schema. All imports must be included, except for
// the well-known google/protobuf files.
func newSchema(files []*descriptorpb.FileDescriptorProto) (*schema, error) {
	byPath := make(map[string]bool)
	for _, f := range files {
		byPath[f.GetName()] = true
	}
	for i := 0; i < len(files); i++ { // the slice grows during the loop
		for _, path := range files[i].Dependency {
			if byPath[path] {
				continue
			}
			known, err := protoregistry.GlobalFiles.FindFileByPath(path)
			if err != nil || !strings.HasPrefix(path, "google/protobuf/") {
				return nil, fmt.Errorf("%s imports %s, which is missing; run protoc with --include_imports", files[i].GetName(), path)
			}
			byPath[path] = true
			files = append(files, protodesc.ToFileDescriptorProto(known))
		}
	}
	linked, err := protodesc.NewFiles(&descriptorpb.FileDescriptorSet{File: files})
	if err != nil {
		return nil, err
	}
	return &schema{linked, dynamicpb.NewTypes(linked)}, nil
}

func (s *schema) service(name protoreflect.FullName) (protoreflect.ServiceDescriptor, error) {
	found, err := s.files.FindDescriptorByName(name)
	if err == nil {
		if service, ok := found.(protoreflect.ServiceDescriptor); ok {
			return service, nil
		}
	}
	var all []string
	s.files.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			all = append(all, string(f.Services().Get(i).FullName()))
		}
		return true
	})
	slices.Sort(all)
	return nil, schemaError{fmt.Errorf("unknown service %s%s", name, spell.DidYouMean(string(name), all))}
}

// errNoMethod is returned if an RPC specifies a method that the service does not define.
var errNoMethod = errors.New("unknown method")

// method looks up a method by name. A client may spell the name in the style of its own
// language, such as getOrder or get_order for GetOrder, unless that spelling is ambiguous.
func (s *schema) method(service protoreflect.FullName, name protoreflect.Name) (protoreflect.MethodDescriptor, error) {
	in, err := s.service(service)
	if err != nil {
		return nil, err
	}
	methods := in.Methods()
	first, size := utf8.DecodeRuneInString(string(name))
	if m := cmp.Or(methods.ByName(name), methods.ByName(protoreflect.Name(unicode.ToUpper(first))+name[size:])); m != nil {
		return m, nil
	}
	var matches []protoreflect.MethodDescriptor
	for i, want := 0, foldName(name); i < methods.Len(); i++ {
		if m := methods.Get(i); foldName(m.Name()) == want {
			matches = append(matches, m)
		}
	}
	switch len(matches) {
	case 0:
		return nil, fmt.Errorf("%w %s in service %s", errNoMethod, name, service)
	case 1:
		return matches[0], nil
	}
	return nil, fmt.Errorf("%w %s in service %s; the name is ambiguous, so use %s or %s", errNoMethod, name, service, matches[0].Name(), matches[1].Name())
}

// foldName returns name in lower case, without underscores and hyphens.
func foldName(name protoreflect.Name) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' {
			return -1
		}
		return unicode.ToLower(r)
	}, string(name))
}

// verify returns an error if the schema does not contain the route's service. If the route
// specifies a method, the schema must also contain that method.
func (s *schema) verify(t target) error {
	if _, err := s.service(t.service); err != nil || t.method == "" {
		return err
	}
	if _, err := s.method(t.service, t.method); err != nil {
		return schemaError{err}
	}
	return nil
}
