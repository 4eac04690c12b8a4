package backupfile

import (
	"bytes"
	"slices"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/text/textfile"
)

// damageSampleBytes is how much of a file is kept to find out what has damaged it. The header of a backup and the
// first checksums are within it.
const damageSampleBytes = 4 << 10

// damageOf returns what has happened to a backup that cannot be read, judging by its first bytes; "" if they do not tell.
func damageOf(sample []byte) string {
	const advice = "; it cannot be repaired, and neither can other backups that were copied the same way: write backups with `backup FILE`"
	const byPowerShell = ", as > and | do in PowerShell before 7.4" + advice
	text, notText := textfile.Decode(sample) // text ends before the first binary byte, which follows the magic
	lineFeeds := bytes.Count(sample, []byte("\n"))
	switch {
	case textfile.IsJSON(sample):
		return "it contains JSON: use restore for the output of `backup rows`, or import for the output of export"
	case isCompressed(sample):
		return "it is compressed or an archive: unpack it first"
	case !bytes.HasPrefix(text, []byte(backupMagic)) && bytes.Contains(text, []byte(`{"table":`)):
		return "it has other text before its rows: remove that, and write one object per line"
	case !bytes.HasPrefix(text, []byte(backupMagic)) && notText != nil:
		return "if it contains rows, save it as UTF-8; if it is damaged, move it away and restore the backup before it"
	case !bytes.HasPrefix(text, []byte(backupMagic)):
		return ""
	case !bytes.HasPrefix(sample, []byte(backupMagic)):
		return "it was converted to text with a byte order mark" + byPowerShell
	case bytes.Contains(sample, []byte(string(utf8.RuneError))) && len(bytes.ToValidUTF8(sample, nil)) > len(sample)-utf8.UTFMax:
		return "it was converted to text in UTF-8" + byPowerShell
	case bytes.Contains(sample, []byte("?")) && !slices.ContainsFunc(sample, func(b byte) bool { return b >= utf8.RuneSelf }):
		return "it was converted to text in ASCII" + byPowerShell
	case lineFeeds > 0 && lineFeeds == bytes.Count(sample, []byte("\r\n")):
		return "its line ends seem to be converted to CRLF, as by PowerShell, a terminal (docker -t, ssh -t) or git" + advice
	}
	return ""
}

// isCompressed recognizes gzip, zip, zstd, xz and bzip2.
func isCompressed(sample []byte) bool {
	return slices.ContainsFunc([]string{"\x1f\x8b", "PK\x03\x04", "\x28\xb5\x2f\xfd", "\xfd7zXZ", "BZh"}, func(magic string) bool {
		return bytes.HasPrefix(sample, []byte(magic))
	})
}
