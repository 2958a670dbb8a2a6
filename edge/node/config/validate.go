package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"hawser/proto/support/channelrule"
	"hawser/proto/support/spell"
)

// KeyError reports an invalid value of a configuration key.
type KeyError struct {
	Key    string // section.key, or channels[0].pattern
	Value  string // the value in configuration syntax, with secrets hidden
	Reason string // the requirement that the value violates
}

// Error returns the key, the value and the requirement.
func (e *KeyError) Error() string {
	if e.Value == "" {
		return fmt.Sprintf(`%s "": %s`, e.Key, e.Reason)
	}
	return fmt.Sprintf("%s %s: %s", e.Key, e.Value, e.Reason)
}

// settingKey returns the key of the setting that contains the value.
func (e *KeyError) settingKey() string {
	slot, _, _ := strings.Cut(e.Key, "[")
	return slot
}

// line returns the line of the invalid value for a key inside a list, such as
// channels[i].key. It returns 0 for other keys.
func (e *KeyError) line(value *yaml.Node) int {
	_, rest, _ := strings.Cut(e.Key, "[")
	number, field, _ := strings.Cut(rest, "].")
	i, err := strconv.Atoi(number)
	if err != nil || i >= len(value.Content) {
		return 0
	}
	rule := deref(value.Content[i])
	for j := 0; j < len(rule.Content); j += 2 {
		if rule.Content[j].Value == field {
			return rule.Content[j].Line
		}
	}
	return rule.Line
}

// Validate returns a *KeyError for each invalid value, joined by errors.Join.
func (c Config) Validate() error {
	var all []error
	for _, bad := range c.check() {
		all = append(all, bad)
	}
	return errors.Join(all...)
}

// checker collects the validation errors of one Config.
type checker struct {
	problems []*KeyError
}

func (k *checker) fail(key string, value any, reason string, args ...any) {
	k.problems = append(k.problems, &KeyError{
		key,
		redactValue(key, format(reflect.ValueOf(value))),
		fmt.Sprintf(reason, args...),
	})
}

func (c Config) check() []*KeyError {
	k := &checker{}
	k.checkTags(reflect.ValueOf(c), "")
	k.checkNode(c.Node)
	k.checkEdge(c.Edge, c.ServesTLS())
	k.checkACME(c)
	k.checkAuth(c.Auth)
	k.checkLogin(c)
	k.checkRevoked(c)
	k.checkChannels(c.Channels)
	k.checkPaths(c)
	k.checkNATS(c.NATS)
	k.checkNATSTLS(c)
	k.checkCluster(c.Cluster)
	k.checkTLSDir(c.Cluster)
	k.checkResumeSecret(c)
	k.checkRegion(c)
	k.checkSharing(c)
	k.checkAdmin(c.Admin)
	k.checkApplications(c.Applications)
	k.checkOutbox(c.Outbox)
	k.checkWebhooks(c)
	k.checkHooks(c)
	k.checkRoutes(c)
	k.checkFilters(c)
	k.checkProtocols(c)
	k.timeoutOrder(c)
	k.checkListeners(c)
	k.checkStreams(c)
	if c.Source == Awaited {
		return slices.DeleteFunc(k.problems, func(e *KeyError) bool { return isStoredKey(e.settingKey()) })
	}
	return k.problems
}

// checkTags validates all fields of v that have a range or enum tag, recursively.
func (k *checker) checkTags(v reflect.Value, prefix string) {
	for _, field := range reflect.VisibleFields(v.Type()) {
		value, path := v.FieldByIndex(field.Index), prefix+yamlName(field)
		if value.Kind() == reflect.Struct {
			k.checkTags(value, path+".")
			continue
		}
		if words := field.Tag.Get("enum"); words != "" {
			k.checkEnum(path, value, strings.Split(words, ","))
		}
		if limits := field.Tag.Get("range"); limits != "" {
			k.checkRange(path, value, limits, acceptsForever(field))
		}
	}
}

func (k *checker) checkEnum(path string, value reflect.Value, words []string) {
	if !slices.Contains(words, value.String()) {
		k.fail(path, value.String(), "must be %s%s", orWords(words), spell.DidYouMean(value.String(), words))
	}
}

// checkRange validates a range tag. Durations, sizes and numbers are all compared as int64.
func (k *checker) checkRange(path string, value reflect.Value, limits string, acceptsForever bool) {
	low, high, _ := strings.Cut(limits, "..")
	switch n := value.Int(); {
	case n >= parseRangeBound(low, value.Type()) && n <= parseRangeBound(high, value.Type()):
	case !acceptsForever:
		k.fail(path, value.Interface(), "must be between %s and %s", low, high)
	case n != int64(channelrule.Forever):
		k.fail(path, value.Interface(), "must be between %s and %s, or %s", low, high, channelrule.ForeverText)
	}
}

// parseRangeBound parses one bound of a range tag as a value of type t.
func parseRangeBound(text string, t reflect.Type) int64 {
	v := reflect.New(t).Elem()
	if err := decodeText(text, v); err != nil {
		panic("config: range tag: " + err.Error())
	}
	return v.Int()
}
