# SPDX-License-Identifier: Apache-2.0
# with_lock("total", ...) runs its second argument under the lock of the file "total".
# See "Hold a lock across several lines" in howto.md.
with_lock <- function(file, code) {
    paxctl <- function(...)
        if (system2("paxctl", c(..., "--pid", Sys.getpid(),
                                "--file", "--", shQuote(file))) != 0)
            stop("paxctl has failed")
    file <- system2("realpath", c("-m", "--", shQuote(path.expand(file))),
                    stdout = TRUE)  # links may change
    paxctl("lock")
    on.exit(paxctl("unlock"))
    code
}
