package notify

import "regexp"

// plainWord matches a word, a number or a time of day, with the punctuation of a sentence around it.
var plainWord = regexp.MustCompile(`^[("]?(?:[\pL\pN]+(?:['-][\pL\pN]+)*|\d+(?:[.,]\d+)?\pL*|\d\d:\d\d|%|·)[.,;:)"…]*$`)

// isPlainWord reports whether a chat is sure to show a word as it is. Any other word may come from a
// stranger's request, and a chat may take it for a mention, a command, a link or markup.
func isPlainWord(word string) bool { return plainWord.MatchString(word) }
