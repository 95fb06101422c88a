# SPDX-License-Identifier: Apache-2.0
# with_lock("total") do ... end runs its block under the lock of the file "total".
# Open the file inside that block, even for appending. Threads share a pid, so they take turns at each file.
# See "Hold a lock across several lines" in howto.md.
const turns, guard = Dict{String,ReentrantLock}(), ReentrantLock()
function with_lock(code, file)
    file = readchomp(`realpath -m -- $file`)
    lock(lock(() -> get!(ReentrantLock, turns, file), guard)) do
        run(`paxctl lock --pid $(getpid()) --file $file`)
        try
            code()
        finally
            run(`paxctl unlock --pid $(getpid()) --file $file`)
        end
    end
end
