// Package spell suggests corrections for misspelled flags, keys and commands in error
// messages. It suggests only close matches, because a wrong suggestion is worse than none.
package spell

// Nearest returns the candidate that is most similar to word, or "" if none is close
// enough. A candidate may differ by one edit for every three bytes of word, and one edit is
// always allowed. This threshold catches typos without matching unrelated words.
func Nearest(word string, candidates []string) string {
	best, least := "", max(len(word)/3, 1)+1
	for _, c := range candidates {
		if d := editDistance(word, c); d < least {
			best, least = c, d
		}
	}
	return best
}

// editDistance returns the minimum number of insertions, deletions, substitutions and
// adjacent swaps that turn a into b. This is the Levenshtein distance extended with swaps,
// which are a common typo.
func editDistance(a, b string) int {
	rows := make([][]int, len(a)+1) // rows[i][j] is the distance from a[:i] to b[:j]
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			substitute := rows[i-1][j-1]
			if a[i-1] != b[j-1] {
				substitute++
			}
			d := min(substitute, rows[i-1][j]+1, rows[i][j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				d = min(d, rows[i-2][j-2]+1)
			}
			rows[i][j] = d
		}
	}
	return rows[len(a)][len(b)]
}
