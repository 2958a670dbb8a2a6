package mergepatch

import "bytes"

// maxSpareBytes is the unused capacity that a result may have. Callers keep results in memory, and
// count only their length.
const maxSpareBytes = 64

// splice applies a valid patch to a target that is normalized or empty.
func splice(target, patch []byte) []byte {
	var s *scanner
	if len(target) > 0 {
		s = &scanner{data: target}
	}
	out := appendMerged(make([]byte, 0, len(target)+len(patch)), s, (&scanner{data: patch}).readValue())
	if cap(out)-len(out) > maxSpareBytes+len(out)/64 {
		return bytes.Clone(out)
	}
	return out
}

// appendMerged is the function MergePatch of RFC 7396 §2. It moves target past its next value. A
// nil target stands for a missing value.
func appendMerged(out []byte, target *scanner, patch value) []byte {
	if target != nil && (patch.object == nil || target.peek() != '{') {
		target.skipValue()
		target = nil
	}
	if patch.object == nil {
		return append(out, patch.text...)
	}
	out = append(out, '{')
	merged := make([]bool, len(patch.object.members))
	if target != nil {
		out = appendExisting(out, target, patch.object, merged)
	}
	for i, m := range patch.object.members {
		if !merged[i] && !m.value.isNull() {
			out = appendMerged(appendName(out, m.quoted), nil, m.value)
		}
	}
	return append(out, '}')
}

// appendExisting appends the members of the target's next object, and sets merged[i] if it has
// applied member i of the patch.
func appendExisting(out []byte, target *scanner, patch *object, merged []bool) []byte {
	for quoted := target.nextName(); quoted != nil; quoted = target.nextName() {
		i, changed := patch.index[string(unquote(quoted))]
		switch {
		case !changed:
			out = append(appendName(out, quoted), target.readText()...)
		case patch.members[i].value.isNull():
			target.skipValue()
		default:
			out, merged[i] = appendMerged(appendName(out, quoted), target, patch.members[i].value), true
		}
	}
	return out
}
