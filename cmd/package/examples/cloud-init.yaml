#cloud-config
# Installs Starling and joins the swarm on first boot. Copy the package and an invite to the SD card as
# /boot/firmware/starling.deb and invite.json. The service keeps its own copy of the invite, and
# joins when the operator's node is reachable, even after a reboot.
runcmd:
  - dpkg --install /boot/firmware/starling.deb
  - starling join /boot/firmware/invite.json --service --adopt none && rm /boot/firmware/invite.json
