// Uses a model that is a separate component, so the program and the model are versioned and rolled
// out independently.
#include <csignal>
#include <fstream>
#include <iostream>
#include <iterator>
#include <string>
#include <unistd.h>

static volatile std::sig_atomic_t changed = 1;

static std::string load(const char *path) {
    std::ifstream in(path, std::ios::binary);
    if (!in) throw std::runtime_error(std::string("no model at ") + path);
    return {std::istreambuf_iterator<char>(in), {}};
}

int main() {
    const char *path = std::getenv("MODEL"); // set by the unit or the run command: MODEL=… nav
    if (!path) path = "/var/lib/starling/slots/models/current/yolo.bin";
    std::signal(SIGHUP, [](int) { changed = 1; }); // to reload without a restart, in robot.yaml: models: {driver: data, reload: [pkill, -HUP, -x, nav]}
    std::string model;
    for (;;) {
        if (changed) {
            changed = 0;
            model = load(path);
            std::cout << "loaded a model of " << model.size() << " bytes" << std::endl;
        }
        sleep(1); // a signal interrupts the sleep
    }
}
