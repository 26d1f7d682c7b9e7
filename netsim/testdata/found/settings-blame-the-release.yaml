name: settings-blame-the-release
about: While a held lock delayed the rollback of a bad value, the crashes counted against the program's good release, which was rolled back too (blamed-for-its-own).
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2}]
releases:
  - {version: "1.0", size: 4KiB}
  - {version: "1.1", size: 4KiB}
  - {version: "1.0", size: 4KiB, component: nav}
  - version: "1"
    component: fleet-config
    settings: [{name: MAP, value: hall2}, {name: SPEED, value: "1,5", component: app, behaviour: crash-after 8s}]
story:
  - {after: joined, ship: {version: "1.1", waves: [100%]}}
  - {after: done 1.1, ship: {version: fleet-config/1, first: cart-2, soak: 2m}}
faults: [{when: committed fleet-config/1 on cart-2 + 1s, for: 100s, pick: cart-2, hold_lock: {}}]
expect: {active: "1.1", reverted: fleet-config/1}
