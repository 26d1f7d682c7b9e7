name: restarts
about: All machines are started anew while the network between them is down.
duration: 10m
fleet: [{name: cart, count: 8}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 256KiB}
story:
  - {after: joined, ship: {version: "1.1", install_deadline: 5m, waves: [100%]}}
faults:
  - {when: done 1.1, for: 1m, partition: {groups: [cart-1, cart-2, cart-3, cart-4, cart-5, cart-6, cart-7]}}
  - {when: done 1.1 + 10s, pick: robots, crash: {restart: 5s}}
expect: {active: "1.1"}
