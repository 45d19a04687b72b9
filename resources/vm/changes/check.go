package changes

import "quorate/resources/vm"

// Check returns the refusal that Run would give to a change because of the VM's settings or checkpoints. It changes nothing, so a
// caller can ask before it interrupts a backup for the change. running are the settings of the VM's process, or nil.
func Check(folder string, c Change, running *vm.Settings) error {
	was, err := vm.Load(folder)
	if err != nil {
		return err
	}
	if err := refuseWithCheckpoints(folder, c); err != nil {
		return err
	}
	if add, is := c.(AddDisk); is {
		if c, err = add.completed(folder, was); err != nil {
			return err
		}
	}
	if remove, is := c.(RemoveDisk); is {
		c = remove.located(folder, was)
	}
	_, err = With(was, c, running)
	return err
}
