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

	"hawser/edge/protocols/module"
)

// digestLabel separates digests from all other uses of their key. It is part of the format that
// nodes of different releases compare, as is the result of encodeValue.
const digestLabel = "hawser settings digest\x00"

// Digests returns a digest of each cluster-wide setting, by Key.Path. It reads the files that these
// settings refer to, because only their contents matter. Settings and fields of list items are
// omitted if they have their default value, so the result does not change when a release adds a key.
//
// The digests are keyed with the secret that keyedBy names, so they cannot be used to test a guess
// of another secret. If c has no suitable secret, keyedBy is empty, and the digest of a confidential
// setting shows only that it is set.
func (c Config) Digests() (digests map[string]uint64, keyedBy string) {
	keyedBy, secret := c.digestKey()
	values, defaults := reflect.ValueOf(c.effective()), reflect.ValueOf(Default().effective())
	digests = map[string]uint64{}
	for _, k := range Keys(Default()) {
		if k.file || !k.IsClusterWide() {
			continue
		}
		text := encodeValue(values.FieldByIndex(k.index))
		if text == encodeValue(defaults.FieldByIndex(k.index)) {
			continue
		}
		if keyedBy == "" && k.scope() == confidential {
			text = hidden
		}
		mac := hmac.New(sha256.New, []byte(secret.Reveal()))
		mac.Write([]byte(digestLabel + k.Path + "\x00" + text))
		digests[k.Path] = binary.BigEndian.Uint64(mac.Sum(nil))
	}
	return digests, keyedBy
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
		return reflect.ValueOf(x.Resolve())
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
