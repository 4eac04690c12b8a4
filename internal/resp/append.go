package resp

import (
	"math"
	"strconv"
)

// AppendCall appends a call as a client sends it.
func AppendCall(dst []byte, name string, arguments ...[]byte) []byte {
	dst = appendHeader(dst, '*', 1+len(arguments))
	dst = AppendBulk(dst, name)
	for _, argument := range arguments {
		dst = AppendBulk(dst, argument)
	}
	return dst
}

// Append appends a value in the given version. RESP2 gets what Redis sends for values that it does
// not have: an array of keys and values for a map, an array for a set and a push, 0 or 1 for a
// boolean, and a bulk string for other text.
func Append(dst []byte, version Version, v Value) []byte {
	return AppendPieces(dst, version, v, 0, nil)
}

// AppendPieces does the same for a value of any size. Whenever dst has size bytes, it passes dst to
// flush and continues with the slice that flush returns.
func AppendPieces(dst []byte, version Version, v Value, size int, flush func([]byte) []byte) []byte {
	list := func(dst []byte) []byte {
		for _, element := range v.list {
			if dst = AppendPieces(dst, version, element, size, flush); flush != nil && len(dst) >= size {
				dst = flush(dst)
			}
		}
		return dst
	}
	switch v.kind {
	case NullArray:
		return AppendNullArray(dst, version)
	case Simple:
		return AppendSimple(dst, v.text)
	case Error:
		return appendLine(dst, '-', v.text)
	case BlobError:
		return appendBlobError(dst, version, v.text)
	case Int:
		return AppendInt(dst, v.Int())
	case Bulk:
		return appendBulkPieces(dst, v.text, size, flush)
	case Array:
		return list(AppendArray(dst, len(v.list)))
	case Map:
		return list(AppendMap(dst, version, len(v.list)/2))
	case Set:
		return list(AppendSet(dst, version, len(v.list)))
	case NestedMap:
		return AppendPieces(dst, version, v.Unnested(version), size, flush)
	case Pairs:
		if version < RESP3 {
			return list(AppendArray(dst, len(v.list)))
		}
		dst = AppendArray(dst, len(v.list)/2)
		for i := 0; i+1 < len(v.list); i += 2 {
			dst = AppendPieces(dst, version, ArrayValue(v.list[i:i+2]...), size, flush)
		}
		return dst
	case Push:
		return list(AppendPush(dst, version, len(v.list)))
	case Double:
		return AppendDouble(dst, version, v.Double())
	case Bool:
		return AppendBool(dst, version, v.Bool())
	case BigNumber:
		return AppendBigNumber(dst, version, v.text)
	case Verbatim:
		return AppendVerbatim(dst, version, v.Format(), v.text)
	}
	return AppendNull(dst, version)
}

// AppendSimple appends a simple string. Line breaks become spaces.
func AppendSimple(dst []byte, text string) []byte { return appendLine(dst, '+', text) }

// AppendError appends an error with a prefix, such as ERR. Line breaks become spaces.
func AppendError(dst []byte, prefix, text string) []byte {
	dst = append(dst, '-')
	dst = appendClean(dst, prefix)
	dst = append(dst, ' ')
	dst = appendClean(dst, text)
	return append(dst, "\r\n"...)
}

// appendBlobError appends an error that may have any bytes. RESP2 gets it on one line.
func appendBlobError(dst []byte, version Version, text string) []byte {
	if version < RESP3 {
		return appendLine(dst, '-', text)
	}
	dst = appendHeader(dst, '!', len(text))
	dst = append(dst, text...)
	return append(dst, "\r\n"...)
}

// AppendInt appends an integer.
func AppendInt(dst []byte, n int64) []byte {
	dst = append(dst, ':')
	dst = strconv.AppendInt(dst, n, 10)
	return append(dst, "\r\n"...)
}

// AppendBulk appends a bulk string.
func AppendBulk[T string | []byte](dst []byte, text T) []byte {
	return appendBulkPieces(dst, text, 0, nil)
}

// appendBulkPieces appends a bulk string as AppendPieces does.
func appendBulkPieces[T string | []byte](dst []byte, text T, size int, flush func([]byte) []byte) []byte {
	dst = appendHeader(dst, '$', len(text))
	for ; flush != nil && len(text) > size; text = text[size:] {
		dst = flush(append(dst, text[:size]...))
	}
	dst = append(dst, text...)
	return append(dst, "\r\n"...)
}

// BeginBulk begins a bulk string. The caller appends n bytes, and then calls EndBulk.
func BeginBulk(dst []byte, n int) []byte { return appendHeader(dst, '$', n) }

// EndBulk ends a bulk string.
func EndBulk(dst []byte) []byte { return append(dst, "\r\n"...) }

// AppendNull appends a null.
func AppendNull(dst []byte, version Version) []byte {
	if version < RESP3 {
		return append(dst, "$-1\r\n"...)
	}
	return append(dst, "_\r\n"...)
}

// AppendNullArray appends the null that RESP2 has for arrays.
func AppendNullArray(dst []byte, version Version) []byte {
	if version < RESP3 {
		return append(dst, "*-1\r\n"...)
	}
	return append(dst, "_\r\n"...)
}

// AppendArray begins an array. The caller appends n values.
func AppendArray(dst []byte, n int) []byte { return appendHeader(dst, '*', n) }

// AppendMap begins a map. The caller appends n pairs of key and value.
func AppendMap(dst []byte, version Version, n int) []byte {
	if version < RESP3 {
		return appendHeader(dst, '*', 2*n)
	}
	return appendHeader(dst, '%', n)
}

// AppendSet begins a set. The caller appends n values.
func AppendSet(dst []byte, version Version, n int) []byte { return appendSince3(dst, version, '~', n) }

// AppendPush begins a push. The caller appends n values.
func AppendPush(dst []byte, version Version, n int) []byte { return appendSince3(dst, version, '>', n) }

// AppendBool appends a boolean.
func AppendBool(dst []byte, version Version, b bool) []byte {
	switch {
	case version >= RESP3 && b:
		return append(dst, "#t\r\n"...)
	case version >= RESP3:
		return append(dst, "#f\r\n"...)
	case b:
		return append(dst, ":1\r\n"...)
	}
	return append(dst, ":0\r\n"...)
}

// doubleBytesMax is the length of the longest double: sign, 17 digits, point, and an exponent such
// as e-308.
const doubleBytesMax = 1 + 17 + 1 + 5

// AppendDouble appends a double with 17 digits, as Redis does, so that it can be parsed without
// loss.
func AppendDouble(dst []byte, version Version, f float64) []byte {
	var digits [doubleBytesMax]byte
	text := AppendDigits(digits[:0], f)
	if version < RESP3 {
		return AppendBulk(dst, text)
	}
	dst = append(dst, ',')
	dst = append(dst, text...)
	return append(dst, "\r\n"...)
}

// AppendDigits appends the text of a double.
func AppendDigits(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	}
	return strconv.AppendFloat(dst, f, 'g', 17, 64)
}

// AppendBigNumber appends a number of decimal digits.
func AppendBigNumber(dst []byte, version Version, digits string) []byte {
	if version < RESP3 {
		return AppendBulk(dst, digits)
	}
	return appendLine(dst, '(', digits)
}

// AppendVerbatim appends a string with its format of three letters.
func AppendVerbatim(dst []byte, version Version, format, text string) []byte {
	if version < RESP3 {
		return AppendBulk(dst, text)
	}
	dst = appendHeader(dst, '=', formatBytes+1+len(text))
	for i := range formatBytes {
		if i < len(format) {
			dst = append(dst, format[i])
		} else {
			dst = append(dst, ' ')
		}
	}
	dst = append(dst, ':')
	dst = append(dst, text...)
	return append(dst, "\r\n"...)
}

// appendSince3 begins a value that is an array in RESP2.
func appendSince3(dst []byte, version Version, marker byte, n int) []byte {
	if version < RESP3 {
		marker = '*'
	}
	return appendHeader(dst, marker, n)
}

func appendHeader(dst []byte, marker byte, n int) []byte {
	dst = append(dst, marker)
	dst = strconv.AppendInt(dst, int64(n), 10)
	return append(dst, "\r\n"...)
}

func appendLine(dst []byte, marker byte, text string) []byte {
	dst = append(dst, marker)
	dst = appendClean(dst, text)
	return append(dst, "\r\n"...)
}

// appendClean appends text that must stay on one line. Line breaks become spaces, or the rest of
// the text would look like another reply.
func appendClean(dst []byte, text string) []byte {
	begin := len(dst)
	dst = append(dst, text...)
	for i := begin; i < len(dst); i++ {
		if dst[i] == '\r' || dst[i] == '\n' {
			dst[i] = ' '
		}
	}
	return dst
}

// AppendAuth appends the call AUTH, or nothing if there is neither a user nor a password.
func AppendAuth(dst []byte, user, password string) []byte {
	switch {
	case user != "":
		return AppendCall(dst, "AUTH", []byte(user), []byte(password))
	case password != "":
		return AppendCall(dst, "AUTH", []byte(password))
	}
	return dst
}
