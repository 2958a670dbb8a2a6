package report

import (
	"encoding/json"
	"fmt"
	"io"
)

// WriteJSON writes the complete result as JSON. Fields whose names end in _ns are in
// nanoseconds.
func (r *Result) WriteJSON(w io.Writer) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(r)
}

// ReadJSON reads one result written by [Result.WriteJSON]. It returns an error if the
// result's schema version differs from [Schema].
func ReadJSON(r io.Reader) (*Result, error) {
	d := json.NewDecoder(r)
	all, err := decode(d)
	if err == nil && len(all) != 1 {
		err = fmt.Errorf("report: expected one result, but found %d", len(all))
	}
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// ReadAll reads a sequence of concatenated JSON results, such as the output of a soak test.
func ReadAll(r io.Reader) ([]*Result, error) { return decode(json.NewDecoder(r)) }

func decode(d *json.Decoder) (all []*Result, err error) {
	for d.More() {
		r := new(Result)
		if err := d.Decode(r); err != nil {
			return nil, fmt.Errorf("report: result %d: %w", len(all)+1, err)
		}
		if r.Schema != Schema {
			return nil, fmt.Errorf("report: result %d uses schema version %d, but this version of hawser requires schema version %d", len(all)+1, r.Schema, Schema)
		}
		all = append(all, r)
	}
	return all, nil
}
