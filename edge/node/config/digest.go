package config

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/edge/protocols/module"
)

// digestLabel separates digests from all other uses of their key. It is part of the format that
// nodes of different releases compare, as is the result of encodeValue.
const digestLabel = "hawser settings digest\x00"

// Digests returns a digest of each cluster-wide setting, by Key.Path. It reads the files that these
// settings refer to, because only their contents matter. Settings and fields of list items are
// omitted if they have their default value, so the result does not change when a release adds a key.
// The channel rules must not have been resolved, because that hides whether they name a state_age.
//
// The digests are keyed with the secret that keyedBy names, so they cannot be used to test a guess
// of another secret. If c has no suitable secret, keyedBy is empty, and the digest of a confidential
// setting shows only that it is set.
func (c Config) Digests() (digests map[string]uint64, keyedBy string) {
	keyedBy, secret := c.digestKey()
	c.Channels = mapItems(c.Channels, withFormerStateAge)
	values, defaults := reflect.ValueOf(c.effective()), reflect.ValueOf(Default().effective())
	digests = map[string]uint64{}
	for _, k := range Keys(Default()) {
		if k.file || !k.IsClusterWide() {
			continue
		}
		text := encodeValue(values.FieldByIndex(k.index))
		isDefaultRule := k.Path == channelsKey && c.HasDefaultRules() // see HasClosedDefault
		if isDefaultRule || text == encodeValue(defaults.FieldByIndex(k.index)) {
			continue
		}
		if keyedBy == "" && k.scope() == confidential {
			text = hidden
		}
		digests[k.Path] = digestText(secret, k.Path, text)
	}
	return digests, keyedBy
}

// StateAgesDigest returns a digest of the state_age that is in effect for each rule. It complements
// Digests, which cannot distinguish a rule without an age from one with formerStateAge.
func (c Config) StateAgesDigest() uint64 {
	ages := mapItems(c.Rules(), func(r ChannelRule) time.Duration { return r.StateAge })
	return digestText("", "state_age", fmt.Sprint(slices.DeleteFunc(ages, func(d time.Duration) bool { return d == 0 })))
}

func digestText(secret Secret, path, text string) uint64 {
	mac := hmac.New(sha256.New, []byte(secret.Reveal()))
	mac.Write([]byte(digestLabel + path + "\x00" + text))
	return binary.BigEndian.Uint64(mac.Sum(nil))
}

// formerStateAge was the default of state_age up to release 0.7.0. Digests still treats it as the default,
// so that the same rules have the same digest in every release.
const formerStateAge = 720 * time.Hour

func withFormerStateAge(r ChannelRule) ChannelRule {
	if r.IsState() && r.StateAge == 0 {
		r.StateAge = formerStateAge
	}
	return r
}

// digestKey returns a secret that all nodes share. Both candidates have at least 32 bytes, and
// clients already hold tokens that are signed with them, so a digest reveals nothing new.
func (c Config) digestKey() (path string, secret Secret) {
	switch {
	case c.Auth.ResumeSecret != "":
		return "auth.resume_secret", c.Auth.ResumeSecret
	case c.Auth.HMACSecret != "":
		return "auth.hmac_secret", c.Auth.HMACSecret
	}
	return "", ""
}

// encodeValue returns a text that is the same for equivalent values. The order of a list matters
// only if its items are mappings.
func encodeValue(v reflect.Value) string {
	switch v.Kind() {
	case reflect.String:
		return strconv.Quote(v.String())
	case reflect.Bool:
		return strconv.FormatBool(v.Bool())
	case reflect.Int, reflect.Int64:
		return strconv.FormatInt(v.Int(), 10)
	case reflect.Struct:
		return encodeItem(v)
	case reflect.Slice:
		items := make([]string, v.Len())
		for i := range items {
			items[i] = encodeValue(v.Index(i))
		}
		if v.Type().Elem().Kind() != reflect.Struct {
			slices.Sort(items)
			items = slices.Compact(items)
		}
		return "[" + strings.Join(items, ",") + "]"
	}
	panic(fmt.Sprintf("config: cannot encode a setting of type %v", v.Type()))
}

// encodeItem encodes the fields of a list item that do not have their default value.
func encodeItem(item reflect.Value) string {
	var fields []string
	for i, key := range keysOf(item.Type()) {
		text := encodeValue(withItemDefaults(item).Field(i))
		unset := reflect.New(item.Type()).Elem()
		unset.Set(item)
		unset.Field(i).SetZero()
		if text != encodeValue(withItemDefaults(unset).Field(i)) {
			fields = append(fields, key+":"+text)
		}
	}
	slices.Sort(fields)
	return "{" + strings.Join(fields, ",") + "}"
}

func withItemDefaults(item reflect.Value) reflect.Value {
	switch x := item.Interface().(type) {
	case ChannelRule:
		return reflect.ValueOf(withFormerStateAge(x).Resolve())
	case Webhook:
		return reflect.ValueOf(x.resolve())
	case Route:
		return reflect.ValueOf(x.resolve())
	case Filter:
		return reflect.ValueOf(x.resolve())
	case module.Item:
		return reflect.ValueOf(x.WithDefaults())
	}
	return item
}
