package channelrule

import (
	_ "embed"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/proto/names"
	"hawser/proto/support/bytesize"
)

// Source is the file that declares Rule. The configuration reference is generated from its comments.
//
//go:embed rule.go
var Source string

// option holds the parsed tags of a field of Rule.
type option struct {
	index    int
	key      string
	enum     []string
	classes  []string
	fixed    bool
	fallback reflect.Value
}

var options = parseOptions()

func parseOptions() (all []option) {
	for i, field := range reflect.VisibleFields(reflect.TypeFor[Rule]()) {
		key, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		if key == "-" {
			continue
		}
		list := func(tag string) []string { return strings.Fields(strings.ReplaceAll(field.Tag.Get(tag), ",", " ")) }
		fallback, err := parseDefault(field.Type, field.Tag.Get("default"))
		if err != nil {
			panic(fmt.Sprintf("channelrule: default of %s: %v", key, err))
		}
		all = append(all, option{
			index:    i,
			key:      key,
			enum:     list("enum"),
			classes:  list("class"),
			fixed:    field.Tag.Get("reload") == "restart",
			fallback: reflect.ValueOf(fallback).Convert(field.Type),
		})
	}
	return all
}

func parseDefault(t reflect.Type, text string) (any, error) {
	switch {
	case text == "":
		return reflect.Zero(t).Interface(), nil
	case text == ForeverText:
		return Forever, nil
	case t == reflect.TypeFor[time.Duration]():
		return time.ParseDuration(text)
	case t == reflect.TypeFor[bytesize.Size]():
		var size bytesize.Size
		err := size.UnmarshalText([]byte(text))
		return size, err
	case t.Kind() == reflect.Int:
		return strconv.Atoi(text)
	}
	return text, nil
}

func (o option) in(r *Rule) reflect.Value { return reflect.ValueOf(r).Elem().Field(o.index) }

func (o option) appliesTo(c Class) bool {
	return len(o.classes) == 0 || slices.Contains(o.classes, string(c))
}

// Resolve returns the rule with the defaults of its class applied. It is idempotent.
func (r Rule) Resolve() Rule {
	if r.IsState() && r.PublishTo == "" {
		r.PublishTo = ToChannel
	}
	r.Shared = r.Shared || r.Home != ""
	return r.withDefaults(func(o option) bool { return o.appliesTo(r.Class) })
}

// WithAllDefaults is like Resolve, but also applies the defaults of the other classes.
func (r Rule) WithAllDefaults() Rule {
	return r.Resolve().withDefaults(func(option) bool { return true })
}

func (r Rule) withDefaults(selected func(option) bool) Rule {
	for _, o := range options {
		if value := o.in(&r); value.IsZero() && selected(o) {
			value.Set(o.fallback)
		}
	}
	return r
}

// with returns the rule with the selected options taken from another rule.
func (r Rule) with(other Rule, selected func(option) bool) Rule {
	for _, o := range options {
		if selected(o) {
			o.in(&r).Set(o.in(&other))
		}
	}
	return r
}

// Retention returns a rule that contains only the options of r that describe a history stream.
func (r Rule) Retention() Rule { return Rule{}.WithRetentionOf(r) }

// WithRetentionOf returns the rule with the retention of another rule.
func (r Rule) WithRetentionOf(other Rule) Rule {
	return r.with(other, func(o option) bool { return o.appliesTo(History) && !o.appliesTo(Fire) })
}

// Fixed returns a copy of r with only its pattern and the options that require a restart.
func (r Rule) Fixed() Rule {
	return Rule{Pattern: r.Pattern}.with(r, func(o option) bool { return o.fixed })
}

// Options yields the key and the value, in configuration syntax, of each option that applies to the
// rule's class.
func (r Rule) Options(yield func(key, value string) bool) {
	for _, o := range options {
		value := o.in(&r).Interface()
		if d, ok := value.(time.Duration); ok {
			value = FormatDuration(d)
		}
		if o.appliesTo(r.Class) && !yield(o.key, fmt.Sprint(value)) {
			return
		}
	}
}

// Validate returns an error if the pattern is invalid or an option is set to an unknown word.
func (r Rule) Validate() error {
	for _, o := range options {
		if value := o.in(&r); len(o.enum) > 0 && !value.IsZero() && !slices.Contains(o.enum, value.String()) {
			return fmt.Errorf("%s %q: must be one of %s", o.key, value.String(), strings.Join(o.enum, ", "))
		}
	}
	return names.CheckRulePattern(r.Pattern)
}
