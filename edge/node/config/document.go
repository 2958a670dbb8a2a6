package config

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"hawser/cluster/settings"
	"hawser/edge/optional/filter"
	"hawser/proto/textfile"
)

// LoadDocument reads the stored keys from the sources, for "hawser config apply". The nodes validate
// the result, because that depends on their own keys. The second result lists the other
// keys that the file sets.
func LoadDocument(s Sources) (d settings.Document, unstored []string, err error) {
	l := collect(s)
	l.isDocument = true
	c := l.apply(Default(), storedKeys())
	l.refuseMisreadings(l.tags)
	if l.problems = append(l.problems, l.missing...); len(l.problems) > 0 {
		return d, nil, l.err()
	}
	for _, k := range l.keys {
		switch value := l.settings[k.Path]; {
		case value.layer == layerFile && !k.IsStored():
			unstored = append(unstored, k.Path)
		case k.IsStored() && value.layer > layerFile:
			l.warn(fmt.Sprintf("%s is taken from %s, which overrides %s", value.key.Path, value.name, s.File))
		}
	}
	d, err = c.Document()
	return d, unstored, err
}

// Document returns the stored keys of c together with the contents of the files that they refer to.
// Equal settings have equal documents. If a path is the name of a stored file that c does not have,
// the document has only that name.
func (c Config) Document() (d settings.Document, err error) {
	if c, err = c.replaceTextFiles(textfile.Read); err != nil {
		return d, err
	}
	d.Files = map[string][]byte{}
	for _, f := range c.binaryFiles() {
		data, err := c.readBinary(*f.path)
		switch {
		case err == nil:
			*f.path = settings.FileName(data)
			d.Files[*f.path] = data
		case !settings.IsFileName(*f.path):
			return d, fmt.Errorf("%s: %w", f.key, err)
		}
	}
	d.Text, err = c.FormatShared(nil)
	return d, err
}

// WithDocument returns a copy of c in which the stored keys have the values of a document, or else their
// defaults. The result refers to no file on this machine through these keys.
func (c Config) WithDocument(d settings.Document) (Config, error) {
	shared, err := ParseShared(d.Text, nil)
	if err != nil {
		return c, err
	}
	shared, err = shared.WithFiles(func(name string) ([]byte, bool) {
		data, found := d.Files[name]
		return data, found
	})
	return c.WithSharedOf(shared), err
}

// WithFiles returns a copy of c that holds its binary files, which "find" provides.
func (c Config) WithFiles(find func(name string) ([]byte, bool)) (Config, error) {
	c.Files = map[string][]byte{}
	for _, f := range c.binaryFiles() {
		data, found := find(*f.path)
		if !found || len(data) == 0 {
			return c, fmt.Errorf("%s: the file %q is empty, or is neither attached nor stored in the cluster", f.key, *f.path)
		}
		c.Files[*f.path] = data
	}
	return c, nil
}

// readBinary returns a filter module or a descriptor set.
func (c Config) readBinary(path string) ([]byte, error) {
	if data, isStored := c.Files[path]; isStored {
		return data, nil
	}
	return filter.ReadModule(path)
}

type binaryFile struct {
	key  string
	path *string
}

// binaryFiles returns the paths of the binary files. Changing one affects no other copy of c.
func (c *Config) binaryFiles() (all []binaryFile) {
	c.Filters, c.Routes = slices.Clone(c.Filters), slices.Clone(c.Routes)
	for i := range c.Filters {
		all = append(all, binaryFile{fmt.Sprintf("filters[%d].file", i), &c.Filters[i].File})
	}
	for i := range c.Routes {
		all = append(all, binaryFile{fmt.Sprintf("routes[%d].descriptor_file", i), &c.Routes[i].DescriptorFile})
	}
	return slices.DeleteFunc(all, func(f binaryFile) bool { return *f.path == "" })
}

// checkSelfContained returns an error if a stored key refers to a text file. A node must not read
// paths that come from the admin API.
func (c Config) checkSelfContained() error {
	_, err := c.replaceTextFiles(func(path string) (string, error) {
		if !textfile.IsPEM(path) {
			return "", errors.New("stored settings cannot refer to a file on a node; give its contents instead")
		}
		return path, nil
	})
	return err
}

// replaceTextFiles returns a copy of c in which the stored keys hold the contents of their text files.
func (c Config) replaceTextFiles(read func(path string) (string, error)) (Config, error) {
	var errs []error
	readText := func(key, path string) string {
		text, err := read(path)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", key, err))
		}
		return text
	}
	readPEM := func(key, path string) string {
		text, failures := "", len(errs)
		if text = readText(key, path); len(errs) == failures && !textfile.IsPEM(text) {
			errs = append(errs, fmt.Errorf("%s: %s does not contain a PEM block", key, textfile.Name(path)))
		}
		if strings.Contains(text, "PRIVATE KEY") {
			errs = append(errs, fmt.Errorf("%s: %s contains a private key; give the public key instead", key, textfile.Name(path)))
		}
		if len(errs) == failures {
			text, _ = textfile.Read(text) // gives PEM text a canonical form
		}
		return strings.TrimSpace(text)
	}
	// The key NAME_file is an alternative to the key NAME if that exists, and is a public key otherwise.
	inline := func(key string, owner reflect.Value, name string) {
		fields := keysOf(owner.Type())
		path := owner.Field(slices.Index(fields, name))
		if !strings.HasSuffix(name, fileSuffix) || name == "descriptor_file" || path.String() == "" {
			return
		}
		i := slices.Index(fields, strings.TrimSuffix(name, fileSuffix))
		if i < 0 {
			path.SetString(readPEM(key, path.String()))
			return
		}
		failures := len(errs)
		if err := addFileContents(owner.Field(i), readText(key, path.String())); err != nil && len(errs) == failures {
			errs = append(errs, fmt.Errorf("%s: %w", key, err))
		}
		path.SetString("")
	}
	c.Auth.PublicKeys = mapItems(c.Auth.PublicKeys, func(entry string) string {
		_, path := cutKeyID(entry)
		return strings.TrimSuffix(entry, path) + readPEM("auth.public_keys", path)
	})
	root := reflect.ValueOf(&c).Elem()
	for _, k := range storedKeys() {
		if k.Type != typeRules {
			inline(k.Path, root.Field(k.index[0]), k.name())
			continue
		}
		list := root.FieldByIndex(k.index)
		list.Set(reflect.AppendSlice(reflect.Zero(list.Type()), list))
		for _, name := range keysOf(list.Type().Elem()) {
			for i := 0; i < list.Len() && strings.HasSuffix(name, fileSuffix); i++ {
				inline(fmt.Sprintf("%s[%d].%s", k.Path, i, name), list.Index(i), name)
			}
		}
	}
	return c, errors.Join(errs...)
}

// addFileContents stores the text of a file in a field. A list receives one item for each line that
// is not a comment.
func addFileContents(field reflect.Value, text string) error {
	if field.Kind() == reflect.Slice {
		field.Set(reflect.AppendSlice(reflect.Zero(field.Type()), field))
		for line := range strings.Lines(text) {
			if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
				field.Set(reflect.Append(field, reflect.ValueOf(line).Convert(field.Type().Elem())))
			}
		}
		return nil
	}
	if field.String() != "" {
		return errors.New("cannot be combined with the key that holds the value itself")
	}
	if field.Type() == reflect.TypeFor[Secret]() {
		if text = strings.TrimSpace(text); text == "" {
			return errors.New("the file is empty")
		}
	}
	field.SetString(text)
	return nil
}
