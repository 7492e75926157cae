package main

import "os"

// containerUser is the number of the user and of the group in containers. The files for containers
// name it too.
const containerUser = 65532

// containerFolders are what the image has beside the program. An image without a shell cannot make
// them itself.
var containerFolders = []entry{
	{name: "data/", mode: 0o750, owner: containerUser},
	{name: "tmp/", mode: 0o1777},
	// A new volume gets the owner and the mode of its folder in the image. Files for Kafka's images
	// mount volumes here, and some of them choose another user.
	{name: "bitnami/kafka/", mode: 0o1777, owner: containerUser},
	{name: "bitnami/kafka/data/", mode: 0o1777, owner: containerUser},
	{name: "var/lib/kafka/", mode: 0o1777, owner: containerUser},
	{name: "var/lib/kafka/data/", mode: 0o1777, owner: containerUser},
}

// addContainerFiles adds the recipe of the image, and the files that run it.
func (r *release) addContainerFiles() error {
	folders, err := tarball("", containerFolders, r.time)
	if err != nil {
		return err
	}
	if err := r.write("directories.tar", folders, 0o644); err != nil {
		return err
	}
	for _, name := range []string{"Containerfile", "compose.yaml", "compose-single.yaml", "kubernetes.yaml", "kubernetes-outside.yaml"} {
		if err := r.write(name, packagedFile(name), os.FileMode(0o644)); err != nil {
			return err
		}
	}
	if err := r.addShellImage(); err != nil {
		return err
	}
	return r.addLicenses()
}
