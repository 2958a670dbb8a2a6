// Package spell suggests the word that a misspelt one was meant to be, for errors about
// unknown flags, keys and verbs. It suggests near words only: a wrong hint costs more
// than none.
package spell

// Nearest is the candidate that word is most likely a slip of, "" when none is
// near. It allows one edit per three bytes, and always one: enough for a
// slip, too little for another word.
func Nearest(word string, candidates []string) string {
	best, least := "", max(len(word)/3, 1)+1
	for _, c := range candidates {
		if d := editDistance(word, c); d < least {
			best, least = c, d
		}
	}
	return best
}

// editDistance is the fewest insertions, deletions, substitutions and swaps of
// neighbours that make b of a: Levenshtein's distance with Damerau's swap, the
// commonest slip of all.
func editDistance(a, b string) int {
	rows := make([][]int, len(a)+1) // rows[i][j]: from a[:i] to b[:j]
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
