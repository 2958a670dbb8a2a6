package tags

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// These size limits bound the cost of evaluating a filter. A filter is evaluated once per
// publication, regardless of how many subscribers share it.
const (
	MaxConditions  = 16
	MaxValues      = 64   // maximum number of values in one condition
	MaxFilterBytes = 2048 // maximum total size of the tag names and values in a filter
)

// The operators that are valid in Condition.Is.
const (
	In      = "in"     // the tag equals one of the values
	Not     = "not"    // the tag is absent or equals none of the values
	Prefix  = "prefix" // the tag starts with one of the values
	Less    = "lt"     // this operator and the next three compare the tag's value as a number
	AtMost  = "lte"
	Greater = "gt"
	AtLeast = "gte"
)

// comparisons lists the valid filter operators, formatted for use in error messages.
const comparisons = `"in", "not", "prefix", "lt", "lte", "gt" or "gte"`

// Filter is a validated list of conditions. A nil Filter matches everything.
type Filter struct {
	key        string
	conditions []condition
}

type condition struct {
	tag, is string
	values  []string  // the values to compare the tag with, sorted
	numbers []string  // the values that are compared as numbers, sorted
	equals  []decimal // the entries of c.numbers, parsed as decimals
	number  decimal   // operand of a numeric comparison
}

// Compile validates the conditions and returns a Filter that applies them. It returns nil
// if there are no conditions.
func Compile(all []*clientv1.Condition) (*Filter, error) {
	if len(all) == 0 {
		return nil, nil
	}
	if len(all) > MaxConditions {
		return nil, fmt.Errorf("the filter has %d conditions, but the maximum is %d", len(all), MaxConditions)
	}
	f := &Filter{conditions: make([]condition, len(all))}
	size := 0
	for i, c := range all {
		one, err := compileCondition(c)
		if err != nil {
			return nil, fmt.Errorf("filter: %w", err)
		}
		size += len(one.tag)
		for _, v := range one.values {
			size += len(v)
		}
		f.conditions[i] = one
	}
	if size > MaxFilterBytes {
		return nil, fmt.Errorf("filter is %d bytes long: must be at most %d", size, MaxFilterBytes)
	}
	slices.SortFunc(f.conditions, func(a, b condition) int { return strings.Compare(a.canonicalText(), b.canonicalText()) })
	var key strings.Builder
	for _, c := range f.conditions {
		key.WriteString(c.canonicalText())
	}
	f.key = key.String()
	return f, nil
}

func compileCondition(c *clientv1.Condition) (one condition, err error) {
	one = condition{tag: c.GetTag(), is: c.GetIs(), values: slices.Clone(c.GetValues())}
	if err := checkName(one.tag); err != nil {
		return one, err
	}
	if n := len(one.values); n == 0 || n > MaxValues {
		return one, fmt.Errorf("%s has %d values: must have between 1 and %d", one.tag, n, MaxValues)
	}
	if slices.ContainsFunc(one.values, func(v string) bool { return !utf8.ValidString(v) }) {
		return one, fmt.Errorf("%s: one of the values is not valid UTF-8", one.tag)
	}
	switch one.is {
	case In, Not, Prefix:
		slices.Sort(one.values)
		one.values = slices.Compact(one.values)
		if one.is != Prefix {
			err = one.addNumbers(c.GetNumbers())
		}
	case Less, AtMost, Greater, AtLeast:
		number, ok := parseDecimal(one.values[0])
		if !ok || len(one.values) > 1 {
			return one, fmt.Errorf("%s %s %s: the operand must be a single number", one.tag, one.is, names.Clip(strings.Join(one.values, ", ")))
		}
		one.number = number
	default:
		return one, fmt.Errorf("%s: unknown operator %s: must be %s", one.tag, names.Clip(one.is), comparisons)
	}
	return one, err
}

// addNumbers marks the given values of the condition as numbers, so that they are compared
// numerically.
func (c *condition) addNumbers(numbers []string) error {
	c.numbers = slices.Compact(slices.Sorted(slices.Values(numbers)))
	for _, text := range c.numbers {
		number, ok := parseDecimal(text)
		if _, listed := slices.BinarySearch(c.values, text); !ok || !listed {
			return fmt.Errorf("%s: the entry %s in \"numbers\" must be a number and must also appear in \"values\"", c.tag, names.Clip(text))
		}
		c.equals = append(c.equals, number)
	}
	slices.SortFunc(c.equals, decimal.compare)
	return nil
}

// canonicalText returns a canonical string that uniquely identifies the condition.
func (c *condition) canonicalText() string {
	b := append([]byte(c.tag), ' ')
	b = append(append(b, c.is...), ' ')
	for _, v := range c.values {
		b = strconv.AppendQuote(b, v)
	}
	for _, v := range c.numbers {
		b = append(append(b, ' '), v...)
	}
	return string(append(b, '\n'))
}

// Key returns a string that identifies the filter. Filters with the same conditions have
// the same key, regardless of the order of the conditions. Key returns "" for a nil Filter.
func (f *Filter) Key() string {
	if f == nil {
		return ""
	}
	return f.key
}

// Fits reports whether a publication with the given tags matches the filter.
func (f *Filter) Fits(all map[string]string) bool {
	if f == nil {
		return true
	}
	for i := range f.conditions {
		if !f.conditions[i].isSatisfiedBy(all) {
			return false
		}
	}
	return true
}

func (c *condition) isSatisfiedBy(all map[string]string) bool {
	value, tagged := all[c.tag]
	if !tagged {
		return c.is == Not
	}
	switch c.is {
	case In, Not:
		_, found := slices.BinarySearch(c.values, value)
		return (found || c.hasNumber(value)) == (c.is == In)
	case Prefix:
		return slices.ContainsFunc(c.values, func(begin string) bool { return strings.HasPrefix(value, begin) })
	}
	number, ok := parseDecimal(value)
	if !ok {
		return false
	}
	order := number.compare(c.number)
	switch c.is {
	case Less:
		return order < 0
	case AtMost:
		return order <= 0
	case Greater:
		return order > 0
	}
	return order >= 0
}

// hasNumber reports whether text is numerically equal to one of the condition's numeric
// values.
func (c *condition) hasNumber(text string) bool {
	if len(c.equals) == 0 {
		return false
	}
	number, ok := parseDecimal(text)
	_, found := slices.BinarySearchFunc(c.equals, number, decimal.compare)
	return ok && found
}

// Pick returns the publications that match the filter.
func (f *Filter) Pick(all []*clientv1.Publication) []*clientv1.Publication {
	if f == nil {
		return all
	}
	var picked []*clientv1.Publication
	for _, p := range all {
		if f.Fits(p.GetTags()) {
			picked = append(picked, p)
		}
	}
	return picked
}
