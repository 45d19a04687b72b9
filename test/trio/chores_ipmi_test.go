package trio

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"quorate/test/kit/port"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

const (
	bmcPassword = "Bmc-secret"
	// bmcNetwork is in the format of ipmi_lan(5).
	bmcNetwork = `name "bmc"
set_working_mc 0x20
startlan 1
addr 127.0.0.1 %s
priv_limit admin
allowed_auths_admin md5
guid a123456789abcdefa123456789abcdef
endlan
chassis_control "%s/chassis"
user 2 true "admin" "` + bmcPassword + `" admin 10 md5
`
	// bmcParts has commands of ipmi_sim_cmd(5). The sensor "CPU" reads 95 degrees, and is critical above 90.
	bmcParts = `mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
sel_enable 0x20 1000 0x0a
mc_enable 0x20
sensor_add 0x20 0 1 1 1
main_sdr_add 0x20 0 0 0x51 1 46 0x20 0 1 3 1 0x67 0x68 1 1 0x80 0x0a 0x80 0x7a 0x38 0x38 0 1 0 0 1 0 0 0 0 0 0 0 0 0 255 0 \
  100 90 80 0 0 0 0 0 0 0 0 0xc3 0x43 0x50 0x55
sensor_set_threshold 0x20 0 1 settable 111000 100 90 80 0 0 0
sensor_set_event_support 0x20 0 1 enable scanning per-state 000111111000000 000111111000000 000111111000000 000111111000000
sensor_set_value 0x20 0 1 95 0
`
	// bmcChassis keeps the state of the power in a file.
	bmcChassis = `#!/bin/sh
cd "$(dirname "$0")"
case "$1 $2" in
"get power") echo "power:$(cat power)" ;;
"set power") printf %s "$3" >power ;;
esac
`
)

// bmc is OpenIPMI's simulator of a management controller.
type bmc struct{ dir, port string }

func startBMC(t *testing.T) bmc {
	b := bmc{t.TempDir(), strconv.Itoa(port.Reserve(t))}
	writeInto(t, b.dir, "network", fmt.Sprintf(bmcNetwork, b.port, b.dir))
	writeInto(t, b.dir, "parts", bmcParts)
	writeInto(t, b.dir, "chassis", bmcChassis)
	writeInto(t, b.dir, "power", "1")
	startServer(t, nil, "/usr/bin/ipmi_sim", "-n", "-c", b.dir+"/network", "-f", b.dir+"/parts", "-s", b.dir)
	wait.For(t, "the controller responds", func() bool { return b.run(t, "power status") == nil })
	return b
}

func (b bmc) command() string {
	return "/usr/bin/ipmitool -I lanplus -C 3 -H 127.0.0.1 -U admin -P " + bmcPassword + " -p " + b.port + " "
}

func (b bmc) run(t *testing.T, args string) error {
	return exec.CommandContext(t.Context(), "sh", "-c", b.command()+args).Run()
}

func TestChoreFenceAgent(t *testing.T) {
	skip.UnlessChores(t)
	controller := startBMC(t)
	c := Start(t)
	s3 := c.Nodes[2]
	s3.bootWithSystemd()
	o := ownerInChromium(t, c)
	choose := func(password, result string) {
		o.Visit("/wizard?do=fence-agent&node=s3")
		o.FillAll("Address of the device", "127.0.0.1", "User name", "admin", "Further options", "cipher=3\nipport="+controller.port)
		o.Press("Next")
		o.Confirm("Test the agents", "Password of the device", password)
		o.Press("Test the agents")
		o.Press("Do it")
		o.Sees(result)
	}
	choose("mistyped", "Not all fence agents respond")
	choose(bmcPassword, "the power is on")

	o.Begin("/node?name=s3", "Switch off")
	o.Confirm("s3 is switching off")
	if told := s3.readSystem("told"); told != "--no-block poweroff\n" {
		t.Fatalf("systemd on s3 was told %q, want poweroff", told)
	}
	check(t, controller.run(t, "power off"))
	s3.Terminate()
	s3.PowerOff()
	o.Begin("/node?name=s3", "Switch on")
	o.Confirm("s3 was switched on")
	if power, err := os.ReadFile(filepath.Join(controller.dir, "power")); string(power) != "1" {
		t.Fatalf("the power of s3 is %q (%v), want 1", power, err)
	}
	s3.Start()
	c.Until("s3 is up and no longer drained", func() bool {
		n := c.Status(c.Nodes[0]).Nodes[2]
		return n.State == "up" && n.Drain == nil
	})
}

func TestChoreHardwareByIPMI(t *testing.T) {
	skip.UnlessChores(t)
	controller := startBMC(t)
	writeInto(t, controller.dir, "event", "0x04 0x08 0x02 0x6f 0x01 0xff 0xff\n") // a power supply has failed
	check(t, controller.run(t, "sel time set now"))
	check(t, controller.run(t, "sel add "+controller.dir+"/event"))
	c := Servers(t)
	// The script replaces "-I open", because the simulator has no device.
	c.Nodes[1].writeSystem("dev/ipmi0", "", "bin/ipmitool", "#!/bin/sh\nshift 2\nexec "+controller.command()+`"$@"`)
	c.Create()
	o := ownerInChromium(t, c)
	o.Sees("ardware of s2 has failed")
	o.Sees("the sensor CPU reports")
	o.Sees("has logged for Power Supply")
}
