package s3

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/quorate/quorate/internal/text/textfile"
)

// sharedFiles are the sections of ~/.aws/config and ~/.aws/credentials, by their names in the first: "profile NAME"
// and "services NAME". An indented setting is named after the line above it, as in "s3.endpoint_url".
type sharedFiles map[string]map[string]string

func profileName() string { return cmp.Or(os.Getenv("AWS_PROFILE"), "default") }

// profile returns nil if neither file has the profile.
func (f sharedFiles) profile(name string) map[string]string { return f["profile "+name] }

// readSharedFiles reads both files. A setting in the credentials file wins.
func readSharedFiles() (sharedFiles, error) {
	config, configErr := readSharedFile("AWS_CONFIG_FILE", "config")
	keys, keysErr := readSharedFile("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	files := sharedFiles{}
	files.parse(config, "")
	files.parse(keys, "profile ")
	return files, errors.Join(configErr, keysErr)
}

// readSharedFile returns the text of the file that a variable names, or else of ~/.aws/NAME. A service often cannot
// read the home directory, so a file that was not named fails only for its size.
func readSharedFile(variable, name string) (string, error) {
	if file := os.Getenv(variable); file != "" {
		text, err := textfile.ReadFile(file, textfile.SettingsBytesMax)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("read %s: %w", variable, err)
		}
		return string(text), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", nil
	}
	text, err := textfile.ReadFile(filepath.Join(home, ".aws", name), textfile.SettingsBytesMax)
	if errors.Is(err, textfile.ErrTooLarge) {
		return "", err
	}
	return string(text), nil
}

var comment = regexp.MustCompile(`(^|\s)[#;].*`)

// parse adds the sections of a file, with a prefix before their names.
func (f sharedFiles) parse(text, prefix string) {
	var section map[string]string
	var parent string // the last setting without a value, and a dot
	var parentIndent int
	for line := range strings.Lines(text) {
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		line = strings.TrimSpace(comment.ReplaceAllString(line, ""))
		if header, ok := strings.CutPrefix(line, "["); ok {
			header, _, _ = strings.Cut(header, "]")
			name := prefix + strings.Join(strings.Fields(header), " ")
			if name == "default" {
				name = "profile default"
			}
			if f[name] == nil {
				f[name] = map[string]string{}
			}
			section, parent = f[name], ""
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		if !ok || section == nil {
			continue
		}
		key, value = strings.ToLower(strings.TrimSpace(key)), strings.TrimSpace(value)
		switch {
		case parent != "" && indent > parentIndent:
			section[parent+key] = value
		case value == "":
			parent, parentIndent = key+".", indent
		default:
			section[key], parent = value, ""
		}
	}
}
