// Package releasebuild builds a release from directories, compose files or packages, as the build flags
// describe it.
package releasebuild
