package notation

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode"
)

// Path returns the file or directory that a text names. A leading ~ is the home directory, because no shell
// expands --data-dir=~/data, and neither a variable nor a configuration file does. A URL is returned as it is.
//
// Path refuses what a shell or an editor has probably left by mistake, such as quotes or a variable, since a
// node would start empty in a directory of that name. A file that exists under such a name keeps working.
func Path(text string) (string, error) {
	first, rest, hasMore := strings.Cut(filepath.ToSlash(text), "/")
	switch {
	case strings.Contains(text, "://"):
		return text, nil
	case first == "~" && (hasMore || !exists(text)):
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("begins with ~, but %v", err)
		}
		text = filepath.Join(home, rest)
	case isUnexpanded(first, hasMore) && !exists(first):
		return "", fmt.Errorf("begins with %.40q, which is not expanded here: write the whole path, or ./ before such a name", first)
	}
	if err := checkCharacters(text); err != nil && !exists(text) {
		return "", err
	}
	return text, nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// isUnexpanded reports whether the first element of a path is a variable, or the home directory of another user.
func isUnexpanded(first string, hasMore bool) bool {
	isVariable := strings.HasPrefix(first, "$") || strings.HasPrefix(first, "%") && strings.Count(first, "%") > 1
	return isVariable || strings.HasPrefix(first, "~") && hasMore || strings.HasPrefix(first, `~\`)
}

func checkCharacters(path string) error {
	for _, char := range path {
		if unicode.In(char, unicode.Cc, unicode.Zl, unicode.Zp) {
			return fmt.Errorf("has the control character %+q", char)
		}
	}
	switch {
	case path != strings.TrimSpace(path):
		return errors.New("begins or ends with a space")
	case path != strings.TrimRight(strings.TrimLeft(path, `'"‘“„`), `"”“`):
		return errors.New("contains a literal quote: write the path without it")
	}
	return nil
}
