# Runs the program EXAMPLE, and checks that it deletes exactly what it has created. FOLDER holds a
# user's file, and is the program's working directory, temporary directory and argument.
file(WRITE ${FOLDER}/thesis.txt "the only copy")
file(GLOB before ${FOLDER}/*)
set(ENV{TMPDIR} ${FOLDER})
execute_process(COMMAND ${EXAMPLE} ${FOLDER} WORKING_DIRECTORY ${FOLDER} COMMAND_ERROR_IS_FATAL ANY)
file(GLOB after ${FOLDER}/*)
if(NOT "${after}" STREQUAL "${before}")
  message(FATAL_ERROR "The folder held '${before}' before the example, and now holds '${after}'.")
endif()
