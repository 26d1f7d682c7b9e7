package main

import (
	"crypto/md5"
	"errors"
	"fmt"
	"maps"
	"os"
	"time"
)

// debianPackage returns a package in the format of deb(5).
func debianPackage(repo repository, files tree, version, arch string, from origin) ([]byte, error) {
	files = maps.Clone(files)
	// Laptops run no service that would want this unit, so the package itself starts it at boot.
	files["lib/systemd/system/multi-user.target.wants/starling-bbr.service"] = file{link: "../starling-bbr.service"}
	files[docDir+"changelog"] = file{data: fmt.Appendf(nil, "starling (%s) unstable; urgency=medium\n\n  * See cmd/docs/release-notes.md in this directory.\n\n -- %s  %s\n",
		version, from.maintainer, from.time.Format(time.RFC1123Z))}
	err := errors.Join(files.compressFile(docDir+"changelog"),
		files.copyFrom(repo.path("cmd/package/debian/lintian-overrides"), "usr/share/lintian/overrides/starling", false))
	if err != nil {
		return nil, err
	}
	control, err := controlFiles(repo, files, fmt.Sprintf("Package: starling\nVersion: %s\nArchitecture: %s\nMaintainer: %s\n", version, arch, from.maintainer))
	if err != nil {
		return nil, err
	}
	controlTar, err := control.tarGzip("./", true, from.time)
	if err != nil {
		return nil, err
	}
	dataTar, err := files.tarGzip("./", true, from.time)
	if err != nil {
		return nil, err
	}
	deb := appendMember([]byte("!<arch>\n"), "debian-binary", []byte("2.0\n"), from.time)
	deb = appendMember(deb, "control.tar.gz", controlTar, from.time)
	return appendMember(deb, "data.tar.gz", dataTar, from.time), nil
}

// controlFiles returns the package's metadata and scripts. fields is the start of the file "control".
func controlFiles(repo repository, files tree, fields string) (tree, error) {
	var sums []byte
	var kib int
	for _, name := range files.names() {
		if f := files[name]; f.link == "" {
			sums = fmt.Appendf(sums, "%x  %s\n", md5.Sum(f.data), name)
			kib += (len(f.data) + 1023) / 1024
		}
	}
	rest, err := os.ReadFile(repo.path("cmd/package/debian/control"))
	control := tree{"md5sums": {data: sums}, "control": {data: fmt.Appendf(nil, "%sInstalled-Size: %d\n%s", fields, kib, rest)}}
	for _, script := range []string{"postinst", "prerm", "postrm"} {
		err = errors.Join(err, control.copyFrom(repo.path("cmd/package/debian/"+script), script, true))
	}
	return control, err
}

// appendMember appends a file to an archive in the format of ar(5).
func appendMember(archive []byte, name string, data []byte, modified time.Time) []byte {
	archive = fmt.Appendf(archive, "%-16s%-12d%-6d%-6d%-8s%-10d`\n", name, modified.Unix(), 0, 0, "100644", len(data))
	archive = append(archive, data...)
	if len(data)%2 == 1 {
		archive = append(archive, '\n')
	}
	return archive
}
