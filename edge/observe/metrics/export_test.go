package metrics

// UseHelp replaces the embedded help texts, which TestDocument may have just rewritten.
func UseHelp(texts map[string]string) { helpTexts = func() map[string]string { return texts } }
