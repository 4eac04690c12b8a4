package main

import (
	"io"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/rpm"
)

// writePackages writes path.deb and path.rpm, as deploy/linux/nfpm.yaml describes them.
func (r *release) writePackages(path string, t target, contents folder) error {
	linux, dir := filepath.Join(r.source, "deploy", "linux"), filepath.Join(r.work, contents.name)
	if err := contents.writeDir(dir); err != nil {
		return err
	}
	locate := func(name string) string {
		switch {
		case name == "": // a directory
			return ""
		case strings.HasPrefix(name, "./"):
			return filepath.Join(linux, name)
		}
		return filepath.Join(dir, name)
	}
	for format, packager := range map[string]nfpm.Packager{"deb": deb.Default, "rpm": rpm.DefaultRPM} {
		config, err := nfpm.ParseFile(filepath.Join(linux, "nfpm.yaml"))
		if err != nil {
			return err
		}
		info, err := config.Get(format)
		if err != nil {
			return err
		}
		info.Version, info.Prerelease, info.Arch, info.MTime = r.version, "", t.arch, r.time
		for _, file := range info.Contents {
			file.Source = locate(file.Source)
		}
		for _, script := range []*string{&info.Scripts.PostInstall, &info.Scripts.PreRemove, &info.Scripts.PostRemove} {
			*script = locate(*script)
		}
		if err := create(path+"."+format, func(w io.Writer) error { return packager.Package(nfpm.WithDefaults(info), w) }); err != nil {
			return err
		}
	}
	return nil
}
