name: settings-back-to-none
about: Settings replaced the swarm's first settings and failed, so both were rolled back. The canary kept the first, because the second had overwritten its empty slot (rolled-out-pairs).
duration: 20m
until_stable: true
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2}]
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: fleet}]}
  - {version: "2", component: fleet-config, settings: [{name: SPEED, value: "2", behaviour: crash-after 2s}]}
story:
  - {after: joined + 30s, ship: {version: fleet-config/1, first: cart-2, soak: 10m}}
  - {after: committed fleet-config/1 + 30s, ship: {version: fleet-config/2, first: cart-2, replace: true}}
faults: [{at: 3m, pick: cart-2, power_cut: {restart: 5s}}]
