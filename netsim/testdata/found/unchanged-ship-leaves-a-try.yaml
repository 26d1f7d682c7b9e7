name: unchanged-ship-leaves-a-try
about: >
  An experiment goes to both robots while cart-2 is off. The developer then ships the earlier files to cart-2. The command had
  nothing to ship and succeeded, but cart-2 installed the experiment (update-lasts).
duration: 10m
until_stable: true
world: {voters: {count: 1}}
fleet: [{name: cart, count: 3}]
releases: [{version: "1.0", size: 8KiB}, {version: "1.1", size: 8KiB}]
story:
  - {at: 30s, ship: {version: "1.0", unchanged: true}}
  - {at: 90s, ship: {version: "1.1", only: cart-1 cart-2, soak: 2s, install_deadline: 10s}}
  - {after: done 1.1 + 5s, timeout: 2m, ship: {version: "1.0", unchanged: true, only: cart-2, install_deadline: 10s, canary: 0%, canary_min: 0}}
faults: [{at: 40s, for: 3m, pick: cart-2, switch_off: {}}]
