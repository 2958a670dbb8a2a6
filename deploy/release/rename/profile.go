package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// cpuProfile guides the optimization of a release. It identifies functions by their import paths, so
// the compiler would silently ignore the samples of a module with another path.
const cpuProfile = "deploy/release/cpu.pgo"

// stringTable is the number of the field that holds all strings of a pprof profile.
const stringTable = 6

// renameProfile replaces the module path in the function names of a profile.
func renameProfile(profile, from, to string) (string, error) {
	r, err := gzip.NewReader(strings.NewReader(profile))
	if err != nil {
		return "", err
	}
	rest, err := io.ReadAll(r)
	if err != nil {
		return "", err
	}
	paths := goPathsOf(from)
	var message []byte
	for len(rest) > 0 {
		number, kind, size := protowire.ConsumeField(rest)
		if size < 0 {
			return "", protowire.ParseError(size)
		}
		if number == stringTable && kind == protowire.BytesType {
			text, _ := protowire.ConsumeString(rest[protowire.SizeTag(number):]) // ConsumeField has checked the length
			message = protowire.AppendString(protowire.AppendTag(message, number, kind), paths.replace(text, to))
		} else {
			message = append(message, rest[:size]...)
		}
		rest = rest[size:]
	}
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err = w.Write(message)
	err = errors.Join(err, w.Close())
	return out.String(), err
}
