package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"time"
)

// file is an entry in an archive or image layer. The name of a directory ends in a slash.
type file struct {
	name  string
	mode  int64
	owner int // user ID and group ID
	body  []byte
}

// pack writes files as a tar archive, using t as the modification time of every entry.
func pack(w io.Writer, files []file, t time.Time) error {
	archive := tar.NewWriter(w)
	for _, f := range files {
		header := &tar.Header{Name: f.name, Typeflag: tar.TypeReg, Mode: f.mode, Uid: f.owner, Gid: f.owner, Size: int64(len(f.body)), ModTime: t}
		if f.name[len(f.name)-1] == '/' {
			header.Typeflag = tar.TypeDir
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(f.body); err != nil {
			return err
		}
	}
	return archive.Close()
}

// packGzip is like pack, but compresses the archive with gzip.
func packGzip(w io.Writer, files []file, t time.Time) error {
	z := gzip.NewWriter(w)
	return errors.Join(pack(z, files, t), z.Close())
}
