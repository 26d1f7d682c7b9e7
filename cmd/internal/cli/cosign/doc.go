// Package cosign handles drafts: files that pass between people until enough of them have signed a
// change of keys, a release, a test result or an unfreeze.
package cosign
