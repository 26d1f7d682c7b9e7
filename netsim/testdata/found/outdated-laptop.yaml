name: outdated-laptop
about: >
  A colleague ships 1.1 while the first laptop is away. That laptop returns while all robots are off, makes itself the voter,
  and later ships 1.2. The robots rejected its trust metadata, while its status showed a healthy swarm
  (healthy-can-update, members-agree).
duration: 16m
fleet:
  - {name: cart, count: 4}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
story:
  - {at: 60s, leave: laptop}
  - {at: 70s, by: second, ship: {version: "1.1", brief: true, waves: [100%], soak: 2s}}
  - {at: 4m, leave: second}
  - {at: 5m, return: laptop}
  - {at: 6m, voters: {pick: laptop}}
  - {at: 9m, ship: {version: "1.2", brief: true, waves: [100%], soak: 2s, install_deadline: 2m}}
faults:
  - {at: 4m30s, for: 3m, pick: robots, switch_off: {}}
expect: {active: "1.2"}
