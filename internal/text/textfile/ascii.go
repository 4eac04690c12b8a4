package textfile

import (
	"bytes"
	"strings"
)

// ASCII returns the lines in a file whose format has only ASCII, such as a secret. Each is without the space
// around it, and ends with a line feed. Unlike Decode, it also reads a file whose parts differ in their encoding,
// as after >> in PowerShell: ASCII differs between encodings only in zero bytes and byte order marks. Other
// characters, as in comments, do not survive UTF-16.
func ASCII(content []byte) []byte {
	text := strings.ReplaceAll(string(content), "\x00", "")
	text = strings.NewReplacer("\xff\xfe", "", "\xfe\xff", "", string(byteOrderMark), "", string(rune(endOfFile)), "", "\r\n", "\n", "\r", "\n").Replace(text)
	var lines []byte
	for line := range strings.Lines(text) {
		lines = append(lines, strings.TrimSpace(line)...)
		lines = append(lines, '\n')
	}
	return lines
}

// PEM is ASCII for certificates and keys. It also separates files that were joined without a line end, whose
// blocks package pem would skip silently.
func PEM(content []byte) []byte {
	return bytes.ReplaceAll(ASCII(content), []byte("----------BEGIN "), []byte("-----\n-----BEGIN "))
}

// PEMAdvice continues the error for a file without a block in PEM format. Windows exports DER and PFX by default.
const PEMAdvice = "convert a binary file (DER, PFX) with openssl"
