package screen

import (
	"io"
	"os"

	"github.com/quorate/quorate/internal/sys/platform"
)

// KeepPrivate lets only the owner read the file to which an output is redirected. It is for a copy of all data.
func KeepPrivate(out io.Writer) {
	if file, _ := redirected(out); file != nil {
		platform.MakePrivate(file)
	}
}

// KeepPrivateIfNew is KeepPrivate for an output that may also be appended to a shared file, such as a log. It leaves a file
// with other contents as it is.
func KeepPrivateIfNew(out io.Writer) {
	if file, size := redirected(out); file != nil && size == 0 {
		platform.MakePrivate(file)
	}
}

// redirected returns the regular file behind an output and its size, or nil.
func redirected(out io.Writer) (*os.File, int64) {
	if file, ok := out.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			return file, info.Size()
		}
	}
	return nil, 0
}
