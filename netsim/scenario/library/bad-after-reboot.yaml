name: bad-after-reboot
about: A release is healthy until the robot reboots; a reboot during the soak reveals the fault, and the canaries roll back.
seed: 20
duration: 15m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0"}
  - {version: "1.1", shared: 50%, behaviour: fails-after-reboot}
story:
  - {after: joined, ship: {version: "1.1", canary: 25%, soak: 40s}}
faults:
  - {when: committed 1.1 + 10s, pick: canaries, restart: {}}
expect: {active: "1.0", reverted: "1.1"}
