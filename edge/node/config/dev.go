package config

import (
	"reflect"
	"slices"

	weborigin "hawser/proto/origin"
)

// WithLocalPages returns a copy of c in which pages that are served from this machine may connect.
func (c Config) WithLocalPages() Config {
	c.Edge.Origins = appendMissing(c.Edge.Origins, weborigin.Local)
	return c
}

// WithDevKey returns a copy of c that also accepts DevAppKey.
func (c Config) WithDevKey() Config {
	c.Applications.Keys = appendMissing(c.Applications.Keys, devAppKey())
	return c
}

func appendMissing(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(slices.Clone(list), item)
}

// WithDevDefaults completes the stored settings in c for a node of "hawser dev", whose own sources yield
// "own". It returns c unchanged for any other node. The additions are never stored, so "hawser serve"
// does not inherit them with the data directory.
//
// Stored settings do not show whether a key was omitted or set to its default. Anonymous clients are
// therefore allowed only if no client could connect otherwise.
func (c Config) WithDevDefaults(own Config) Config {
	if !own.IsDev {
		return c
	}
	allowsAnonymous := c.Auth.AllowAnonymous || own.Auth.AllowAnonymous && !c.hasLogin()
	stored, local := reflect.ValueOf(&c).Elem(), reflect.ValueOf(own)
	production, dev := reflect.ValueOf(Default()), reflect.ValueOf(Dev())
	for _, k := range storedKeys() {
		isSame := func(a, b reflect.Value) bool {
			return encodeValue(a.FieldByIndex(k.index)) == encodeValue(b.FieldByIndex(k.index))
		}
		isUnset := isSame(stored, production)
		if k.Path == channelsKey {
			isUnset = c.HasDefaultRules()
		}
		if isUnset && !isSame(production, dev) && isSame(local, dev) {
			stored.FieldByIndex(k.index).Set(local.FieldByIndex(k.index))
		}
	}
	c.Auth.AllowAnonymous = allowsAnonymous
	if slices.Contains(own.Applications.Keys, devAppKey()) {
		c = c.WithDevKey()
	}
	return c.WithLocalPages()
}
