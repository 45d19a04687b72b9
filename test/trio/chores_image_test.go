package trio

import (
	"testing"

	"quorate/test/kit/skip"
)

func TestChoreUploadAnImage(t *testing.T) {
	skip.UnlessChores(t)
	c := Start(t)
	old := updateFile(t, imageOfAge("1.0", 100), builderKey)
	for _, n := range c.Nodes {
		n.becomeAppliance(old)
	}
	c.Nodes[0].writeSystem("sys/block/md0/md/raid_disks", "2")
	o := ownerInChromium(t, c)
	o.Visit("/updates")
	o.Attach("something else")
	o.Run(`document.querySelector("#upload button").click(); ""`) // Press would wait for another page
	o.Sees("not an update file")
	o.Shots("images")
	o.Attach(updateFile(t, imageOfAge("1.1", 0), builderKey))
	o.Press("Upload now")
	o.Sees("VMs that cannot be migrated")
	o.Begin("/updates", "Install the uploaded image")
	o.Confirm("The update is in progress")
	o.Visit("/updates")
	o.Sees("tries the image")
	o.Shots("image-update")
	o.Visit("/node?name=s1")
	o.Sees("has lost a boot disk")
	o.Shots("boot-disks")
}
